package adaptercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const (
	envAdapterDir = "SLUICE_ADAPTER_DIR"

	flagStateDir = "state-dir"
	flagDetached = adapter.DetachedFlag
)

func (a *app) adapterCommand() *cli.Command {
	return &cli.Command{
		Name:     "adapter",
		Usage:    "publish what Claude Code, Codex and other tools do, and answer their questions",
		Metadata: map[string]any{cmdline.MayBeEmpty: []string{"project-name", "person"}},
		Description: `Receives the hooks of coding agents on loopback and publishes them as events. Install the hooks once; they start the adapter in the background when it is needed:

   sluice adapter install claude-code
   sluice adapter status

Without a command, the adapter runs in the foreground. It uses the settings that "install" saved; flags and variables override them for this run. "install" never restarts such an adapter.`,
		Flags: append(adapterFlags(),
			&cli.StringFlag{
				Name: flagStateDir, Usage: "keep the adapter's settings and events in `DIR` [" + envAdapterDir + "]",
				DefaultText: "~/.local/state/sluice/adapter",
			},
			&cli.BoolFlag{Name: flagDetached, Hidden: true, Local: true},
		),
		Action: a.runAdapter,
		Commands: []*cli.Command{
			a.adapterInstallCommand(), a.adapterUninstallCommand(), a.adapterStatusCommand(), a.adapterStopCommand(),
			a.adapterPresenceCommand(adapter.Here, "say that you are at the keyboard: tools ask in their windows at once"),
			a.adapterPresenceCommand(adapter.Away, "say that you are away: questions wait 9 minutes for a remote answer"),
			a.adapterHookCommand(),
		},
	}
}

func (a *app) runAdapter(ctx context.Context, cmd *cli.Command) error {
	cmdline.RunUntilStopped(ctx)
	if cmd.Args().Present() {
		return cmdline.HelpOrUnknown(ctx, cmd)
	}
	dir, settings, err := a.adapterSettings(cmd)
	if err != nil {
		return err
	}
	out, detached := a.Log(), cmd.Bool(flagDetached)
	if detached {
		file, err := adapter.OpenLog(dir)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		out = file
	}
	ctx, stop := a.UntilSignal(ctx)
	defer stop()
	err = adapter.Run(ctx, adapter.Config{
		Settings: settings, Dir: dir, Getenv: a.Variable, Log: slog.New(slog.NewTextHandler(out, nil)), Detached: detached,
		HooksEverywhere: a.hasUserHooks,
	})
	switch {
	case errors.Is(err, adapter.ErrNewSettings):
		_, err = startDetachedAdapter(ctx, dir)
		return err
	case !errors.Is(err, adapter.ErrRunning):
		return err
	case detached:
		return nil // another hook started one first
	}
	return fmt.Errorf(`%w: stop it with "sluice adapter stop"`, err)
}

// adapterFlags returns the flags that [app.adapterSettings] reads. Subcommands
// do not inherit them.
func adapterFlags() []cli.Flag {
	defaults := adapter.DefaultSettings()
	flags := append(cmdline.RelayFlags(),
		&cli.StringFlag{
			Name: "listen", Usage: "receive hooks and telemetry on this loopback `ADDRESS`; auto picks a free port",
			DefaultText: "auto at the first install, and " + defaults.Listen + " before it",
		},
		&cli.StringFlag{Name: flagCapture, Usage: "capture `LEVEL` of events: none, metadata, redacted or full", DefaultText: defaults.Capture},
		&cli.StringFlag{Name: "attention-capture", Usage: "capture `LEVEL` of questions and answers", DefaultText: defaults.AttentionCapture},
		&cli.StringFlag{
			Name: "project-name", DefaultText: "auto, the repository's folder",
			Usage: "the project's `NAME` in events, or none; FOLDER=NAME renames one project, and commas separate several",
		},
		&cli.StringFlag{Name: "person", Usage: "the person's `NAME` in events, or none", DefaultText: "auto, the login name"},
	)
	for _, flag := range flags {
		if text, ok := flag.(*cli.StringFlag); ok {
			text.Local = true
		}
	}
	return append(flags, &cli.StringFlag{
		Name: "question-timeout", DefaultText: adapter.AutoName + ": " + questionTimeout(defaults), Local: true,
		Usage: "wait this `TIME` for an answer before the tool asks in its own window; 0 never waits",
	}, &cli.StringSliceFlag{
		Name: "secret-env", Local: true,
		Usage: "also redact each session's value of the environment variable `NAME`, or none; Codex's windows share the first one's environment",
	}, &cli.BoolFlag{
		Name: flagKeepPII, Usage: keepPIIUsage, Local: true,
	}, &cli.BoolFlag{
		Name: "headless-wait", Usage: "also wait for answers in runs without a window, such as claude -p", Local: true,
	}, &cli.BoolFlag{
		Name: flagAllowSay, Usage: "let \"sluice control say\" send text into sessions", Local: true,
	}, &cli.BoolFlag{
		Name: flagDigestOptional, Usage: digestOptionalUsage, Local: true,
	})
}

// adapterDir returns the absolute path of the adapter's state directory.
func (a *app) adapterDir(cmd *cli.Command) (string, error) {
	if dir := cmp.Or(cmd.String(flagStateDir), a.Variable(envAdapterDir)); dir != "" {
		return filepath.Abs(dir)
	}
	base := a.StateHome()
	if base == "" {
		return "", cmdline.UsageError{Err: fmt.Errorf("no home directory: set --%s or %s", flagStateDir, envAdapterDir)}
	}
	return filepath.Abs(filepath.Join(base, "sluice", "adapter"))
}

// adapterSettings returns the state directory and its settings, overridden by
// flags and variables. A detached adapter ignores both: it serves all projects,
// so the environment of the one that started it must not redirect it.
func (a *app) adapterSettings(cmd *cli.Command) (dir string, s adapter.Settings, err error) {
	if dir, err = a.adapterDir(cmd); err != nil {
		return "", s, err
	}
	s, err = adapter.LoadSettings(dir)
	s.UnpackInvitation()
	if cmd.Name == "install" && !adapter.HasSavedPort(dir) {
		s.Listen = adapter.AutoName
	}
	if err == nil && !cmd.Bool(flagDetached) {
		err = a.overrideAdapterSettings(cmd, &s)
	}
	if err = cmp.Or(err, s.Validate()); err != nil {
		return "", s, cmdline.UsageError{Err: err}
	}
	return dir, s, nil
}

// overrideRelay sets the relay's address and token. Only "install" moves an adapter
// to the default login, or replaces its token with a login's (R1304).
func (a *app) overrideRelay(cmd *cli.Command, s *adapter.Settings) error {
	installs := cmd.Name == "install"
	address := cmp.Or(cmd.String(cmdline.FlagURL), a.Variable(cmdline.EnvURL))
	if plain, err := client.New("http://"+address, ""); err == nil && plain.String() == s.URL {
		address = s.URL // without a scheme, it still names the installed relay (R4830)
	}
	token, err := a.Token(cmd)
	if err != nil {
		return err
	}
	var invited client.Login
	if auth.HasInvitation(token) {
		if invited, err = client.InvitedLogin(address, token); err != nil {
			return err
		}
		address = invited.URL
	}
	if !installs || token != "" {
		address = cmp.Or(address, s.URL)
	}
	login, err := a.Login(address)
	if err != nil && installs && token == "" {
		return err
	}
	relay, err := client.New(cmp.Or(address, login.URL, s.URL), "")
	if err != nil {
		return err
	}
	if saved, err := client.New(s.URL, ""); err != nil || saved.String() != relay.String() {
		s.URL = relay.String()
		// The rest was saved for another relay.
		s.Token = ""
		s.TokenFile = ""
		s.CAFile = ""
		s.FromLogin = false
		s.Consent = adapter.Consent{}
	}
	if login.URL != "" && (installs || s.Token == "") {
		s.UseLogin(login)
	}
	if _, err := a.Roots(cmd); err != nil {
		return err
	}
	if file := a.CAFile(cmd); file != "" {
		if s.CAFile, err = filepath.Abs(file); err != nil {
			return err
		}
	}
	if invited.URL != "" {
		s.UseLogin(invited) // and forgets the file, which also holds the person's token (R1538)
	} else if token != "" {
		s.Token = token
		s.TokenFile = a.TokenFile(cmd)
		s.FromLogin = false
		if s.TokenFile != "" {
			s.TokenFile, err = filepath.Abs(s.TokenFile)
		}
	}
	return err
}

func (a *app) overrideAdapterSettings(cmd *cli.Command, s *adapter.Settings) error {
	err := a.overrideRelay(cmd, s)
	s.Listen = cmp.Or(cmd.String("listen"), s.Listen)
	if s.Listen == adapter.AutoName {
		s.Listen = adapter.FreeAddress()
	}
	s.Capture = cmp.Or(cmd.String(flagCapture), s.Capture)
	s.CaptureGiven = s.CaptureGiven || cmd.String(flagCapture) != ""
	s.AllowSayGiven = s.AllowSayGiven || cmd.IsSet(flagAllowSay)
	s.AttentionCapture = cmp.Or(cmd.String("attention-capture"), s.AttentionCapture)
	for flag, value := range map[string]*string{"project-name": &s.ProjectNames, "person": &s.Person} {
		if cmd.IsSet(flag) {
			*value = cmp.Or(cmd.String(flag), adapter.NoName)
		}
	}
	if s.Person == adapter.AutoName {
		s.Person = a.loginName()
	}
	if cmd.IsSet("secret-env") {
		s.SecretVariables = strings.Join(cmd.StringSlice("secret-env"), ",")
	}
	if s.SecretVariables == adapter.NoName {
		s.SecretVariables = ""
	}
	for flag, value := range map[string]*bool{
		flagKeepPII: &s.KeepPII, "headless-wait": &s.HeadlessWait, flagAllowSay: &s.AllowSay, flagDigestOptional: &s.DigestOptional,
	} {
		if cmd.IsSet(flag) {
			*value = cmd.Bool(flag)
		}
	}
	if cmd.IsSet("question-timeout") {
		err = cmp.Or(err, setQuestionTimeout(s, cmd.String("question-timeout")))
	}
	return err
}

// setQuestionTimeout applies a duration, or "auto", which undoes an earlier one.
func setQuestionTimeout(s *adapter.Settings, text string) error {
	if text == adapter.AutoName {
		s.QuestionTimeout, s.QuestionTimeoutGiven = adapter.DefaultSettings().QuestionTimeout, false
		return nil
	}
	d, err := cmdline.ParseDuration(text)
	if err != nil {
		return fmt.Errorf("--question-timeout: %q is neither %s nor a duration such as 90s", text, adapter.AutoName)
	}
	s.QuestionTimeout, s.QuestionTimeoutGiven = adapter.Duration(d), true
	return nil
}

// startDetachedAdapter starts this program as the adapter of dir.
func startDetachedAdapter(ctx context.Context, dir string) (adapter.Instance, error) {
	program, err := os.Executable()
	if err != nil {
		return adapter.Instance{}, err
	}
	cmd := exec.Command(program, "adapter", "--"+flagDetached, "--"+flagStateDir, dir)
	cmd.Dir = dir                                                  // for PWD in the environment
	cmd.Env = slices.DeleteFunc(cmd.Environ(), auth.HasInvitation) // an agent could read it there (R1538)
	return adapter.Start(ctx, dir, cmd)
}

// restartAdapter makes a running adapter use the saved settings. For one in the
// foreground it only says how: its successor would lack its flags and variables (R2445).
func (a *app) restartAdapter(ctx context.Context, dir string) error {
	if advice := foregroundAdvice(dir); advice != "" {
		a.printWarnings([]string{"the running adapter does not have the new settings; " + advice})
		return nil
	}
	err := adapter.Stop(ctx, dir)
	if errors.Is(err, adapter.ErrNotRunning) {
		return nil
	}
	if err == nil {
		_, err = startDetachedAdapter(ctx, dir)
	}
	return err
}

// foregroundAdvice says how to restart the adapter in dir if it runs in the foreground.
// Otherwise it returns "".
func foregroundAdvice(dir string) string {
	running, err := adapter.Find(dir)
	if err != nil || !running.InForeground() {
		return ""
	}
	return fmt.Sprintf("it runs in the foreground, so restart it yourself: end process %d and start it as before, or use its supervisor", running.PID)
}
