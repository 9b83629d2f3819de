package aepcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/follow"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/forward"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Flags and variables of forward, besides those of tail.
const (
	flagForwardTo        = "to"
	flagForwardToFile    = "to-file"
	flagForwardFormat    = "format"
	flagForwardBoard     = "board-url"
	flagForwardWhen      = "when"
	flagForwardOpenFor   = "open-for"
	flagForwardRate      = "rate"
	flagForwardRetryFor  = "retry-for"
	flagForwardKeepGoing = "keep-going"

	envWebhookURL   = "SLUICE_WEBHOOK_URL"
	envWebhookToken = "SLUICE_WEBHOOK_TOKEN"
)

const forwardHelp = `Posts a relay's events to Slack, Discord, ntfy or your own webhook, at least
once. By default it tells you when a question waits or a run has failed:

   sluice forward --to-file ~/.slack-webhook

Choose a ready-made filter, or filter as with tail:

   sluice forward --to-file ~/.slack-webhook --when question --agent codex
   sluice forward --to http://127.0.0.1:9000/events --severity warning

To hear only of questions that nobody has answered within a minute, and of every
run's end:

   sluice forward --to-file ~/.slack-webhook --open-for 1m --when question --when failure --when finish

--when question, like the default, does not send a kept question again when it is
merely handed over to other people. It does when an answer has been set aside.

To see who has allowed, denied or stopped what:

   sluice forward --to-file ~/.slack-webhook --type attention.answered --type run.cancelled

Other users can see a command line, so pass a secret URL with --to-file or
SLUICE_WEBHOOK_URL. If the webhook needs a bearer token, set
SLUICE_WEBHOOK_TOKEN. The relay's token is never sent to the webhook.

An edit's question is sent without its diff. In json, the event then has the
digest for an answer as "sluicedigest". At the capture level full, json still has
the call's arguments in data.context; --capture redacted removes them.

With --show-fleet, each message starts with the fleet, and json has it as
"sluicefleet".

The first run sends what the relay stores from then on, or since --since.
Later runs resume from the cursor in the state file, which passes an event once
the webhook has accepted it. A new URL or token inherits a cursor, and starts
from --since only if that is earlier. Gaps are reported on standard error.

Network errors, 408, 425, 429 and 5xx are retried, as Retry-After asks. A
redirect, 401, 403, 404, 405, 407 or 410 ends the command, and the next run
retries the event. After any other 4xx, the event is set aside in
FILE.undelivered, next to the state file. A 2xx whose body reports a failure
is not a delivery. For json, only "ok":false or "success":false reports one.

Exit codes: 0 stopped by a signal, or --no-follow delivered everything;
1 refused or failed; 78 invalid command line.

With --no-follow, a signal is an interruption. ` + cmdline.InterruptedHelp

func (a *app) forwardCommand() *cli.Command {
	return &cli.Command{
		Name:                      "forward",
		Usage:                     "post events to Slack, Discord, ntfy or another webhook",
		Metadata:                  map[string]any{cmdline.MayBeEmpty: []string{flagForwardBoard}},
		Description:               forwardHelp,
		DisableSliceFlagSeparator: true,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: flagForwardTo, Usage: "the webhook's `URL` [" + envWebhookURL + "]"},
			&cli.StringFlag{Name: flagForwardToFile, Usage: "read the webhook's URL from `FILE`"},
			&cli.StringFlag{
				Name: flagForwardFormat, Usage: "message `FORMAT`: json, slack, discord or ntfy",
				DefaultText: "slack for hooks.slack.com, discord for discord.com, ntfy for ntfy.sh, otherwise json",
			},
			&cli.StringFlag{Name: flagForwardBoard, Usage: "link each question to the board at this `URL`, without any credential", DefaultText: "no links"},
			&cli.StringSliceFlag{
				Name: flagForwardWhen, Usage: "ready-made filter `NAME`: question, failure or finish; may be repeated",
				DefaultText: "question and failure, unless --type, --severity or --filter is given",
			},
			&cmdline.DurationFlag{Name: flagForwardOpenFor, Usage: "send a question only if it is still open after this `TIME`", DefaultText: "at once"},
		}, followFlags(), []cli.Flag{
			&cli.StringFlag{
				Name: flagTailSince, Usage: "on the first run, also send events up to this `AGE`, such as 10m or 2d, since an RFC 3339 time, or \"all\"",
				DefaultText: "new events only",
			},
			&cli.StringFlag{
				Name: flagTailState, Usage: "`FILE` that records what was delivered", DefaultText: "in the user's state directory",
			},
			&cli.StringFlag{Name: flagForwardRate, Value: "1/s", Usage: "maximum `RATE` of requests, such as 5/s, 12/m or 100/h"},
			&cmdline.DurationFlag{Name: flagForwardRetryFor, Value: 24 * time.Hour, Usage: "set an event aside after retrying for this `TIME`"},
			&cli.BoolFlag{Name: flagForwardKeepGoing, Usage: "set every refused event aside instead of exiting"},
			&cli.BoolFlag{Name: flagTailNoFollow, Usage: "exit after the stored events"},
			&cli.BoolFlag{Name: flagTailSocket, Usage: "read from the relay over a WebSocket instead of SSE"},
		}),
		Action: a.runForward,
	}
}

func (a *app) runForward(ctx context.Context, cmd *cli.Command) error {
	if !noFollow(cmd) {
		cmdline.RunUntilStopped(ctx)
	}
	o, err := a.forwardOptions(cmd)
	if err != nil {
		return cmdline.UsageError{Err: err}
	}
	ctx, stop := a.UntilSignal(ctx)
	defer stop()
	if err = forward.Run(ctx, o); errors.Is(err, follow.ErrOptions) {
		return cmdline.UsageError{Err: err}
	} else if err != nil {
		return cmdline.WithTokenHint(cmd, "forward", err)
	}
	return nil
}

func (a *app) forwardOptions(cmd *cli.Command) (forward.Options, error) {
	o := forward.Options{
		OpenFor: cmd.Duration(flagForwardOpenFor), RetryFor: cmd.Duration(flagForwardRetryFor), KeepGoing: cmd.Bool(flagForwardKeepGoing),
		Log: func(line string) { fmt.Fprintf(a.Log(), "%s: %s\n", cmd.FullName(), line) },
	}
	types, err := forwardTypes(cmd)
	if err != nil {
		return o, err
	}
	o.SkipHandovers = slices.Contains(types, forward.QuestionType)
	if o.Webhook, err = a.webhook(cmd); err != nil {
		return o, err
	}
	if cmd.IsSet(flagForwardBoard) {
		board, dropped, err := forward.ParseBoard(cmd.String(flagForwardBoard))
		if err != nil {
			return o, fmt.Errorf("--%s %w", flagForwardBoard, err)
		}
		o.Webhook = o.Webhook.WithBoard(board)
		if dropped {
			o.Log("links have only the host and path of --" + flagForwardBoard + ", because the rest may hold a credential")
		}
	}
	if o.Interval, err = forwardInterval(cmd.String(flagForwardRate)); err != nil {
		return o, err
	}
	if o.Follow, err = a.followOptions(cmd, types...); err != nil {
		return o, err
	}
	if o.Follow.NotBefore, err = forwardSince(cmd.String(flagTailSince)); err != nil {
		return o, err
	}
	o.HasSince = cmd.IsSet(flagTailSince)
	if o.Follow.State == "" {
		dir := a.StateHome()
		if dir == "" {
			return o, fmt.Errorf("no home directory: set --%s", flagTailState)
		}
		o.StateDir = filepath.Join(dir, "sluice", "forward")
	}
	return o, nil
}

// forwardTypes returns the event types of --when in a fixed order, because the
// state depends on the filter's text.
func forwardTypes(cmd *cli.Command) (types []string, err error) {
	if !slices.ContainsFunc([]string{flagForwardWhen, flagTailType, flagTailSeverity, flagTailFilter}, cmd.IsSet) {
		return []string{forward.QuestionType, forward.FailureType}, nil
	}
	named := map[string]string{"question": forward.QuestionType, "failure": forward.FailureType, "finish": forward.FinishType}
	for _, name := range cmd.StringSlice(flagForwardWhen) {
		if named[name] == "" {
			return nil, fmt.Errorf("--%s %q is neither question nor failure nor finish", flagForwardWhen, name)
		}
		types = append(types, named[name])
	}
	if types != nil && cmd.IsSet(flagTailFilter) {
		return nil, fmt.Errorf("--%s cannot be combined with --%s", flagTailFilter, flagForwardWhen)
	}
	slices.Sort(types)
	return types, nil
}

// webhook returns the destination. Its errors do not quote a misplaced URL.
func (a *app) webhook(cmd *cli.Command) (*forward.Webhook, error) {
	address := cmp.Or(cmd.String(flagForwardTo), a.Variable(envWebhookURL))
	switch file := cmd.String(flagForwardToFile); {
	case cmd.Args().Present():
		return nil, fmt.Errorf("forward takes no argument: pass the webhook with --%s", flagForwardTo)
	case file != "" && cmd.IsSet(flagForwardTo):
		return nil, fmt.Errorf("--%s cannot be combined with --%s", flagForwardTo, flagForwardToFile)
	case strings.Contains(file, "://"):
		return nil, fmt.Errorf("--%s takes a file name, not a URL", flagForwardToFile)
	case file != "":
		lines, err := auth.ReadTokenFile(file)
		if err != nil {
			return nil, fmt.Errorf("--%s %w", flagForwardToFile, err)
		}
		address = lines[0]
	case address == "":
		return nil, fmt.Errorf("no webhook: set %s, --%s or --%s", envWebhookURL, flagForwardToFile, flagForwardTo)
	}
	token, err := a.TokenVariable(envWebhookToken)
	if err != nil {
		return nil, err
	}
	roots, err := a.Roots(cmd)
	if err != nil {
		return nil, err
	}
	hook, err := forward.NewWebhook(strings.TrimSpace(address), token, cmd.String(flagForwardFormat), roots)
	if err == nil && cmd.IsSet(flagForwardToFile) {
		hook = hook.WithFile(cmd.String(flagForwardToFile), address)
	}
	return hook, err
}

// forwardInterval returns the time between requests at a rate such as 12/m. A
// bare number is per second.
func forwardInterval(rate string) (time.Duration, error) {
	count, unit, _ := strings.Cut(rate, "/")
	per := map[string]time.Duration{"": time.Second, "s": time.Second, "m": time.Minute, "h": time.Hour}[unit]
	n, err := strconv.Atoi(count)
	if err != nil || n < 1 || per == 0 {
		return 0, fmt.Errorf("--%s %q is not a rate such as 5/s, 12/m or 100/h", flagForwardRate, rate)
	}
	return per / time.Duration(n), nil
}

// forwardSince returns the time of the oldest wanted event. It rounds an age
// down, because some emitters write whole seconds.
func forwardSince(text string) (time.Time, error) {
	if text == "all" {
		return time.Unix(0, 0), nil
	}
	t, ok := units.ParseTime(cmp.Or(text, "0s"), time.Now(), units.Ages{Bare: time.Second, RoundDown: time.Second})
	if !ok {
		return time.Time{}, fmt.Errorf("--%s %q is neither all nor an age such as 10m, nor an RFC 3339 time", flagTailSince, text)
	}
	return t, nil
}
