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

// Offer installs the adapter, with a saved login, for the tools on this machine that
// the user agrees to, or for all if cmd has --yes (R1313). It does not ask about the
// tools in offered, and returns that list with those that it adds.
func Offer(ctx context.Context, env *cmdline.Env, cmd *cli.Command, login client.Login, offered []string) ([]string, error) {
	o := &offer{app: &app{Env: env}, login: login, offered: offered}
	err := o.run(ctx, cmd)
	return o.offered, err
}

type offer struct {
	*app
	login   client.Login
	offered []string
}

// run also says how the other tools stand. One tool's failure does not stop it.
func (o *offer) run(ctx context.Context, cmd *cli.Command) error {
	dir, err := o.adapterDir(cmd)
	if err != nil {
		return err
	}
	s, err := adapter.LoadSettings(dir)
	if err != nil {
		return err
	}
	tools := install.Present(o.Variable)
	saved, _ := client.LoginAddress(s.URL) // "" for an address that is not ours
	switch here := saved == o.login.URL; {
	case len(tools) == 0:
		fmt.Fprintf(o.Stdout, "\nFound no coding agent. To see simulated ones, run \"%s\" in another terminal.\n", o.command("demo"))
		return nil
	case !here && (s.Token != "" || s.URL != client.DefaultURL || slices.ContainsFunc(tools, (*install.Target).Installed)):
		fmt.Fprintf(o.Stdout, "\nYour adapter keeps publishing to %s. To move it here, run \"%s\".\n", s.URL, o.command("adapter install "+tools[0].Tool.Name))
		return nil
	}
	fmt.Fprintln(o.Stdout)
	var failures []error
	hasToken := s.Token == o.login.AdapterToken
	for _, target := range tools {
		name, title := target.Tool.Name, target.Tool.Title
		switch asked := slices.Contains(o.offered, name); {
		case target.Installed() && hasToken:
			fmt.Fprintf(o.Stdout, "%s publishes here.\n", title)
			o.printWarnings(target.Check(dir, s.HookKey))
		case cmd.Bool("yes") || !asked && cmdline.CanAsk(cmd) && o.ask(ctx, cmd, target):
			if err := o.install(ctx, target); err != nil {
				failures = append(failures, fmt.Errorf("the adapter is not installed for %s: %w", title, err))
				continue
			}
			hasToken = true
		case ctx.Err() != nil:
			return ctx.Err()
		case !asked || target.Installed():
			fmt.Fprintf(o.Stdout, "%s does not publish here. To change that, run \"%s\".\n", title, o.command("adapter install "+name))
			if !cmdline.CanAsk(cmd) {
				continue
			}
		}
		if !slices.Contains(o.offered, name) {
			o.offered = append(o.offered, name)
		}
	}
	if warning := buildWarning(dir, o.command("adapter install "+tools[0].Tool.Name)); warning != "" {
		fmt.Fprintf(o.Stdout, "Warning: %s.\n", warning)
	}
	return errors.Join(failures...)
}

// command returns a command line that reaches the relay.
func (o *offer) command(words string) string {
	if preferred, _ := o.Login(""); preferred.URL != o.login.URL { // without it, the flag does no harm
		words += " --" + cmdline.FlagURL + " " + o.login.URL
	}
	return "sluice " + words
}

// ask reports whether the user wants the adapter for a tool. It returns false when
// ctx ends.
func (o *offer) ask(ctx context.Context, cmd *cli.Command, target *install.Target) bool {
	fmt.Fprintf(o.Stdout, "Found %s. The adapter shows its sessions and questions on the board.\nIt adds hooks to %s", target.Tool.Title, target.Path)
	if o.telemetryOf(target.Tool.Name) != nil {
		fmt.Fprint(o.Stdout, ", and receives the tool's telemetry to show tokens and cost")
	}
	fmt.Fprintln(o.Stdout, ".")
	answer := make(chan bool, 1) // buffered, so that an abandoned reader can exit
	go func() { answer <- o.Confirm(cmd, "Install the adapter for "+target.Tool.Title+"?") }()
	select {
	case yes := <-answer:
		return yes
	case <-ctx.Done():
		return false
	}
}

// install runs "adapter install", without the variables that would replace the
// login's token.
func (o *offer) install(ctx context.Context, target *install.Target) error {
	env := *o.Env
	env.Lookup = func(name string) (string, bool) {
		if strings.HasPrefix(name, settings.EnvToken) || name == cmdline.EnvCAFile {
			return "", false
		}
		return o.Lookup(name)
	}
	args := []string{"sluice", "adapter", "install", target.Tool.Name, "--yes", "--" + cmdline.FlagURL, o.login.URL}
	if o.telemetryOf(target.Tool.Name) != nil {
		args = append(args, "--"+flagTelemetry)
	}
	return env.Root([]*cli.Command{(&app{Env: &env, brief: true}).adapterCommand()}).Run(isolated{ctx}, args)
}

// isolated hides a context's values. Package cli would find the running command
// there, and take it for the parent of the next.
type isolated struct{ context.Context }

// Value implements context.Context.
func (isolated) Value(any) any { return nil }
