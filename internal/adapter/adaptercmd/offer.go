package adaptercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/adapter/install"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// Offer is the offer of "sluice up" to install the adapter (R1313).
type Offer struct {
	Login   client.Login // saved already
	Default bool         // Login is the default login
	Yes     bool         // install without asking
	// Offered names the tools that are not asked about again. Make adds to it.
	Offered []string
}

// Make installs the adapter for the tools on this machine that the user agrees to,
// and says how the others stand. One tool's failure does not stop the others.
func (o *Offer) Make(ctx context.Context, env *cmdline.Env, cmd *cli.Command) error {
	a := &app{Env: env}
	dir, err := a.adapterDir(cmd)
	if err != nil {
		return err
	}
	s, err := adapter.LoadSettings(dir)
	if err != nil {
		return err
	}
	tools := install.Present(a.Variable)
	saved, _ := client.LoginAddress(s.URL) // "" for an address that is not ours
	switch here := saved == o.Login.URL; {
	case len(tools) == 0:
		fmt.Fprintf(a.Stdout, "\nFound no coding agent. To see simulated ones, run \"%s\" in another terminal.\n", o.command("demo"))
		return nil
	case !here && (s.Token != "" || s.URL != client.DefaultURL || slices.ContainsFunc(tools, (*install.Target).Installed)):
		fmt.Fprintf(a.Stdout, "\nYour adapter keeps publishing to %s. To move it here, run \"%s\".\n", s.URL, o.command("adapter install "+tools[0].Tool.Name))
		return nil
	}
	fmt.Fprintln(a.Stdout)
	var failures []error
	hasToken := s.Token == o.Login.AdapterToken
	for _, target := range tools {
		name, title := target.Tool.Name, target.Tool.Title
		switch asked := slices.Contains(o.Offered, name); {
		case target.Installed() && hasToken:
			fmt.Fprintf(a.Stdout, "%s publishes here.\n", title)
		case o.Yes || !asked && cmdline.CanAsk(cmd) && o.ask(ctx, a, cmd, target):
			if err := o.install(ctx, a, target); err != nil {
				failures = append(failures, fmt.Errorf("the adapter is not installed for %s: %w", title, err))
				continue
			}
			hasToken = true
		case ctx.Err() != nil:
			return ctx.Err()
		case !asked || target.Installed():
			fmt.Fprintf(a.Stdout, "%s does not publish here. To change that, run \"%s\".\n", title, o.command("adapter install "+name))
			if !cmdline.CanAsk(cmd) {
				continue
			}
		}
		if !slices.Contains(o.Offered, name) {
			o.Offered = append(o.Offered, name)
		}
	}
	return errors.Join(failures...)
}

// command returns a command line that reaches the relay.
func (o *Offer) command(words string) string {
	if !o.Default {
		words += " --" + cmdline.FlagURL + " " + o.Login.URL
	}
	return "sluice " + words
}

// ask reports whether the user wants the adapter for a tool. It returns false when
// ctx ends.
func (o *Offer) ask(ctx context.Context, a *app, cmd *cli.Command, target *install.Target) bool {
	fmt.Fprintf(a.Stdout, "Found %s. The adapter shows its sessions and questions on the board.\nIt adds hooks to %s", target.Tool.Title, target.Path)
	if a.telemetryOf(target.Tool.Name) != nil {
		fmt.Fprint(a.Stdout, ", and receives the tool's telemetry to show tokens and cost")
	}
	fmt.Fprintln(a.Stdout, ".")
	answer := make(chan bool, 1) // buffered, so that an abandoned reader can exit
	go func() { answer <- a.Confirm(cmd, "Install the adapter for "+target.Tool.Title+"?") }()
	select {
	case yes := <-answer:
		return yes
	case <-ctx.Done():
		return false
	}
}

// install runs "adapter install", without the variables that would replace the
// login's token.
func (o *Offer) install(ctx context.Context, a *app, target *install.Target) error {
	env := *a.Env
	env.Lookup = func(name string) (string, bool) {
		if strings.HasPrefix(name, settings.EnvToken) || name == cmdline.EnvCAFile {
			return "", false
		}
		return a.Lookup(name)
	}
	args := []string{"sluice", "adapter", "install", target.Tool.Name, "--yes", "--" + cmdline.FlagURL, o.Login.URL}
	if a.telemetryOf(target.Tool.Name) != nil {
		args = append(args, "--"+flagTelemetry)
	}
	return env.Root([]*cli.Command{(&app{Env: &env, brief: true}).adapterCommand()}).Run(isolated{ctx}, args)
}

// isolated hides a context's values. Package cli would find the running command
// there, and take it for the parent of the next.
type isolated struct{ context.Context }

// Value implements context.Context.
func (isolated) Value(any) any { return nil }
