package adaptercmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/engine/client/kept"
	"github.com/sluice-relay/sluice/internal/adapter/ask"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// Exit codes of ask with a key.
const (
	exitTaken   = 5
	exitPending = 75 // EX_TEMPFAIL
)

// The flags of ask for a kept question.
const (
	flagKey        = "key"
	flagNoWait     = "no-wait"
	flagRepeatable = "repeatable"
	flagWithdraw   = "withdraw"
)

const differsAdvice = "the key belongs to another text or project, or its answer is from somebody whom --for does not name; " +
	"nothing was spent. For another action, use a new key. For the same one in another folder, give the first call's --project-name"

// questionFlags shape a question, so they cannot go with --withdraw.
var questionFlags = []string{"command", "option", "text", "label", "for", "addressed", "timeout", flagDigestOptional, flagNoWait, flagRepeatable}

// checkKeptFlags refuses the flags that need a key, or that do not work with one (R5060, R5063).
func checkKeptFlags(cmd *cli.Command) error {
	if !cmd.IsSet(flagKey) {
		for _, name := range []string{flagNoWait, flagRepeatable, flagWithdraw} {
			if cmd.Bool(name) {
				return fmt.Errorf("--%s needs --key", name)
			}
		}
		return nil
	}
	if cmd.Bool(flagWithdraw) {
		for _, name := range questionFlags {
			if cmd.IsSet(name) {
				return fmt.Errorf("--withdraw asks nothing, so it takes no --%s", name)
			}
		}
	}
	switch {
	case cmd.Bool(flagWithdraw) && cmd.NArg() > 0: // a script would take its success for an Allow
		return errors.New("--withdraw takes only --key, and no question")
	case cmd.Bool(flagDigestOptional):
		return errors.New("--digest-optional cannot go with --key: the relay always checks the digest")
	case cmd.IsSet("addressed") && !cmd.Bool("addressed"):
		return errors.New("--addressed=false cannot go with --key: the relay always publishes the names of --for")
	}
	return kept.CheckKey(cmd.String(flagKey))
}

// askKept asks with a key, and exits as R5062 says.
func (a *app) askKept(ctx context.Context, cmd *cli.Command, q hooks.Query, cfg ask.Config) error {
	if !cmd.IsSet("timeout") {
		q.Timeout = 0
	}
	keeping := ask.Keeping{Key: cmd.String(flagKey), NoWait: cmd.Bool(flagNoWait), Repeatable: cmd.Bool(flagRepeatable)}
	result, err := ask.Kept(ctx, q, keeping, cfg)
	if err != nil {
		return cmdline.WithTokenHint(cmd, "ask", err)
	}
	why := client.Clean(result.Meaning())
	switch result.State {
	case kept.Answered:
		verdict := q.VerdictOf(result.Answer.Option, result.Answer.Text)
		verdict.By = result.By
		return a.printVerdict(cmd, q, verdict)
	case kept.Withdrawn:
		if result.By != "" {
			return a.printVerdict(cmd, q, hooks.Verdict{Stopped: true, By: result.By})
		}
		return a.withoutAnswer(cmd, "stopped", why, exitDenied)
	case kept.Expired:
		return a.withoutAnswer(cmd, "timeout", why, exitUnanswered)
	case kept.Open:
		return a.withoutAnswer(cmd, "pending", why, exitPending)
	case kept.Differs:
		why = differsAdvice
	case kept.Taken:
		return a.withoutAnswer(cmd, result.State, why, exitTaken)
	}
	return a.withoutAnswer(cmd, result.State, why, cmdline.ExitFailed)
}

// withdrawKept prints the state of the key's question after its withdrawal.
func (a *app) withdrawKept(ctx context.Context, cmd *cli.Command, cfg ask.Config) error {
	state, err := ask.Withdraw(ctx, cmd.String(flagKey), cfg)
	if err != nil {
		return cmdline.WithTokenHint(cmd, "ask", err)
	}
	if cmd.Bool("json") {
		err = json.NewEncoder(a.JSONOut()).Encode(askAnswer{Outcome: state})
	} else {
		_, err = fmt.Fprintln(a.Stdout, client.Clean(state))
	}
	if state == kept.Taken {
		return cli.Exit("ask: too late: a call has taken the answer", exitTaken)
	}
	return err
}
