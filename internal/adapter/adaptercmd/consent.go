package adaptercmd

import (
	"context"
	"fmt"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/adapter/install"
)

// Flags that decide what is otherwise asked.
const (
	flagCapture  = "capture"
	flagAllowSay = "allow-say"
)

// askConsent asks what neither a flag nor an answer has decided for the adapter's
// relay, and applies the answers (R2140). It comes after the installation, so that
// the answers of a script keep their meaning (R2141).
func (a *app) askConsent(ctx context.Context, cmd *cli.Command, dir string) error {
	if cmd.Bool("yes") || cmd.Bool("dry-run") || !a.Attended(cmd) {
		return nil
	}
	s, err := adapter.LoadSettings(dir)
	if err != nil {
		return err
	}
	answers := a.askAbout(ctx, cmd, s)
	if answers == s.Answers() || ctx.Err() != nil {
		return nil
	}
	// Another install may have run while the user was thinking.
	old, err := adapter.LoadSettings(dir)
	if err != nil {
		return err
	}
	s = old
	s.Consent = answers
	if err := s.Save(dir); err != nil {
		return err
	}
	was, now := old.InEffect(), s.InEffect()
	fmt.Fprintf(a.Stdout, "Saved. To change that, run \"sluice adapter install\" with --%s or --%s.\n", flagCapture, flagAllowSay)
	if was.Capture == now.Capture && was.AllowSay == now.AllowSay {
		return nil
	}
	if err := a.restartAdapter(ctx, dir); err != nil {
		return fmt.Errorf("saved your answers, but could not restart the adapter: %w", err)
	}
	return a.addAgreedHooks(ctx, dir, s)
}

// askAbout returns the answers so far with the new ones. It stops at the end of the
// input or of ctx.
func (a *app) askAbout(ctx context.Context, cmd *cli.Command, s adapter.Settings) adapter.Consent {
	answers := s.Answers()
	login, _ := a.Login(s.URL) // without one, the relay is not that of up
	own := login.Up && login.AdapterToken == s.Token
	readers := "Everybody who may read that relay can then read them."
	if own {
		readers = "That relay runs on this machine, and keeps them for up to 7 days."
	}
	for _, q := range []struct {
		byFlag          bool
		answer          *adapter.Answer
		about, question string
	}{
		{
			s.CaptureByFlag(), &answers.Content,
			"The board can also show titles, replies and diffs. Known kinds of secrets are removed.\n" + readers,
			"Send prompts, replies, edits and tools' output to " + s.URL + "?",
		},
		{
			s.SayByFlag(), &answers.Say,
			"Say lets anybody who may answer your agents' questions also give them instructions.",
			"Allow Say from " + s.URL + "?",
		},
	} {
		if q.byFlag || *q.answer != "" {
			continue
		}
		fmt.Fprintf(a.Stderr, "\n%s\n", q.about)
		yes, answered := a.Decide(ctx, cmd, q.question, own)
		if !answered {
			break
		}
		*q.answer = adapter.No
		if yes {
			*q.answer = adapter.Yes
		}
	}
	return answers
}

// addAgreedHooks installs Claude Code's hooks again wherever they are, because Say and
// the agent's messages need more of them (R2007, R2847).
func (a *app) addAgreedHooks(ctx context.Context, dir string, s adapter.Settings) error {
	for _, target := range install.Known(dir, a.Variable) {
		if target.Tool.Name != "claude-code" || !target.Installed() {
			continue
		}
		change, err := a.planInstall(ctx, target, dir, s)
		if err != nil {
			return err
		}
		if change.Empty() {
			continue
		}
		if err := a.applyChange(change); err != nil {
			return fmt.Errorf("saved your answers, but not the hooks that they need: %w", err)
		}
		fmt.Fprintf(a.Stdout, "Added the hooks that this needs to %s.\n", target.Path)
	}
	return nil
}

// noteConsentEnded says so if a yes ends with the move to another relay (R2142).
func (a *app) noteConsentEnded(old, s adapter.Settings) {
	if was := old.Answers(); old.URL != s.URL && (was.Content == adapter.Yes || was.Say == adapter.Yes) {
		fmt.Fprintf(a.Stdout, "What you agreed to for %s, content or Say, does not apply to %s.\n\n", old.URL, s.URL)
	}
}

// consentFlags returns the flags of cmd that "install" has too, as arguments.
func consentFlags(cmd *cli.Command) (args []string) {
	for _, name := range []string{flagCapture, flagAllowSay} {
		if cmd.IsSet(name) {
			args = append(args, fmt.Sprintf("--%s=%v", name, cmd.Value(name)))
		}
	}
	return args
}
