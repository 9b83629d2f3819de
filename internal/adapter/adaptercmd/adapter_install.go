package adaptercmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"

	"github.com/mattn/go-isatty"
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/adapter/install"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

func (a *app) adapterInstallCommand() *cli.Command {
	return &cli.Command{
		Name:      "install",
		Usage:     "add the adapter's hooks to a tool's settings",
		ArgsUsage: "TOOL",
		Description: "TOOL is one of " + strings.Join(install.Tools(), ", ") + `.

Shows the change and asks before making it. It also saves the relay's URL and token and the other settings below, which all tools and projects share. Run it again to change a setting, or after moving the program.

   AEP_TOKEN=secret sluice adapter install claude-code
   sluice adapter install codex --project . --dry-run

Claude Code's hooks go into settings.json in ~/.claude or CLAUDE_CONFIG_DIR, or into a project's .claude/settings.local.json. Codex's go into hooks.json in ~/.codex, CODEX_HOME or a project's .codex, and run only after you trust them with /hooks.`,
		Flags:  append(installFlags(), adapterFlags()...),
		Action: a.runAdapterInstall,
	}
}

func (a *app) adapterUninstallCommand() *cli.Command {
	return &cli.Command{
		Name:      "uninstall",
		Usage:     "remove the adapter's hooks from a tool's settings",
		ArgsUsage: "TOOL",
		Description: `Shows the change and asks before making it. Only the adapter's own entries are removed. If nothing else has changed the file since "install", it is restored byte for byte.

   sluice adapter uninstall claude-code
   sluice adapter uninstall codex --project .`,
		Flags:  installFlags(),
		Action: a.runAdapterUninstall,
	}
}

func installFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "project", Usage: "change the settings of the project in `DIR`", DefaultText: "the user's settings"},
		&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "make the change without asking"},
		&cli.BoolFlag{Name: "dry-run", Usage: "show the change without making it"},
	}
}

func (a *app) runAdapterInstall(ctx context.Context, cmd *cli.Command) error {
	target, err := a.installTarget(cmd)
	if err != nil {
		return cmdline.UsageError{Err: err}
	}
	dir, s, err := a.adapterSettings(cmd)
	if err != nil {
		return err
	}
	s.Upgrade()
	change, err := planInstall(target, dir, s)
	if err != nil {
		return err
	}
	saved, err := adapter.LoadSettings(dir)
	if err != nil {
		return err
	}
	fmt.Fprint(a.Stdout, change.Diff())
	a.printAdapterSettings(dir, s)
	if change.Empty() && s == saved {
		fmt.Fprintf(a.Stdout, "The hooks are already installed in %s.\n", target.Path)
		a.printInstallNotes(change, s)
		return nil
	}
	if ok, err := a.confirmChange(cmd); !ok {
		return err
	}
	// A running tool may fire the hooks at once, and they need the settings.
	if err := a.saveAdapterSettings(ctx, dir, saved, s); err != nil {
		return err
	}
	if change.Empty() {
		fmt.Fprintf(a.Stdout, "Saved the settings. The hooks in %s are unchanged.\n", target.Path)
		return nil
	}
	if err := change.Apply(); err != nil {
		return fmt.Errorf("saved the adapter's settings, but not the hooks: %w", err)
	}
	fmt.Fprintf(a.Stdout, "Installed the hooks in %s.\nStart a new %s session to use them.\n", target.Path, target.Tool.Title)
	a.printInstallNotes(change, s)
	return nil
}

func (a *app) runAdapterUninstall(_ context.Context, cmd *cli.Command) error {
	target, err := a.installTarget(cmd)
	if err != nil {
		return cmdline.UsageError{Err: err}
	}
	dir, err := a.adapterDir(cmd)
	if err != nil {
		return err
	}
	change, err := target.Uninstall(dir)
	if err != nil {
		return err
	}
	if change.Empty() {
		fmt.Fprintf(a.Stdout, "No Sluice hooks are installed in %s.\n", target.Path)
		return nil
	}
	fmt.Fprint(a.Stdout, change.Diff())
	if ok, err := a.confirmChange(cmd); !ok {
		return err
	}
	if err := change.Apply(); err != nil {
		return err
	}
	fmt.Fprintf(a.Stdout, "Removed the hooks from %s.\n"+
		"If nothing else uses the adapter, run \"sluice adapter stop\". Its settings and events stay in %s.\n", target.Path, dir)
	return nil
}

// installTarget returns the settings file that the command line names.
func (a *app) installTarget(cmd *cli.Command) (*install.Target, error) {
	project := cmd.String("project")
	if info, err := os.Stat(project); cmd.IsSet("project") && (err != nil || !info.IsDir()) {
		return nil, fmt.Errorf("--project: %q is not a directory; use \"--project .\" for the current one", project)
	}
	if cmd.NArg() != 1 {
		return nil, fmt.Errorf("name one tool: %s", strings.Join(install.Tools(), ", "))
	}
	return install.Locate(cmd.Args().First(), project, a.Variable)
}

func planInstall(target *install.Target, dir string, s adapter.Settings) (*install.Change, error) {
	if address, _ := netip.ParseAddrPort(s.Listen); address.Port() == 0 && target.UsesHTTP() {
		return nil, cmdline.UsageError{Err: fmt.Errorf("--listen: %s posts its hooks to a URL, so the port cannot be 0", target.Tool.Title)}
	}
	program, err := stableExecutable()
	if err != nil {
		return nil, err
	}
	return target.Install(dir, install.Endpoint{
		Command: []string{program, "adapter", "hook", target.Tool.Name, "--" + flagStateDir, dir},
		URL:     s.HookURL(target.Tool.Name), Key: s.HookKey, Wait: adapter.HookTimeout,
	})
}

// stableExecutable returns the path of this program. It prefers a link on PATH,
// because package managers change the link's target with each version.
func stableExecutable() (string, error) {
	program, err := os.Executable()
	if link, missing := exec.LookPath("sluice"); missing == nil {
		running, _ := os.Stat(program)
		if linked, _ := os.Stat(link); os.SameFile(running, linked) {
			return link, nil
		}
	}
	return program, err
}

// saveAdapterSettings saves s if it is new, and makes a running adapter use it.
func (a *app) saveAdapterSettings(ctx context.Context, dir string, old, s adapter.Settings) error {
	if s == old {
		return nil
	}
	if err := s.Save(dir); err != nil {
		return err
	}
	if wasSaved := old.HookKey == s.HookKey; wasSaved && old.Listen != s.Listen {
		fmt.Fprintf(a.Stdout, "Claude Code hooks in other files still post to %s: install them again.\n", old.Listen)
	}
	if err := a.restartAdapter(ctx, dir); err != nil {
		return fmt.Errorf("saved the adapter's settings, but could not restart it: %w", err)
	}
	return nil
}

func (a *app) printAdapterSettings(dir string, s adapter.Settings) {
	access := "with a token"
	if s.Token == "" {
		access = "without a token"
	}
	if s.CAFile != "" {
		access += ", trusting " + s.CAFile
	}
	fmt.Fprintf(a.Stdout, `
Adapter settings for all tools, in %s:
  relay              %s, %s
  listen             %s
  capture            %s
  attention capture  %s
  question timeout   %s
  secret variables   %s
  keep PII           %t

`, dir, s.URL, access, s.Listen, s.Capture, s.AttentionCapture, s.QuestionTimeout, cmp.Or(s.SecretVariables, "none"), s.KeepPII)
}

func (a *app) printInstallNotes(change *install.Change, s adapter.Settings) {
	if s.Token == "" {
		fmt.Fprintln(a.Stdout, "A relay without a token refuses answers. To answer questions, set AEP_TOKEN for the relay and for this command.")
	}
	for _, note := range change.Notes {
		fmt.Fprintln(a.Stdout, note)
	}
}

// confirmChange reports whether to make the change that was shown.
func (a *app) confirmChange(cmd *cli.Command) (bool, error) {
	switch f, isFile := cmd.Root().Reader.(*os.File); {
	case cmd.Bool("dry-run"):
		fmt.Fprintln(a.Stdout, "Dry run: nothing was changed.")
		return false, nil
	case cmd.Bool("yes"):
		return true, nil
	case !isFile || !isatty.IsTerminal(f.Fd()) && !isatty.IsCygwinTerminal(f.Fd()):
		return false, cmdline.UsageError{Err: errors.New("nothing was changed: standard input is not a terminal, so confirm with --yes")}
	}
	fmt.Fprint(a.Stderr, "Make this change? [y/N] ")
	lines := bufio.NewScanner(cmd.Root().Reader)
	lines.Scan()
	if answer := strings.ToLower(strings.TrimSpace(lines.Text())); answer != "y" && answer != "yes" {
		return false, errors.New("cancelled; nothing was changed")
	}
	return true, nil
}
