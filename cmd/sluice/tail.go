package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/follow"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/cmdline"
	"github.com/sluice-relay/sluice/internal/platform"
)

// Flags of tail.
const (
	flagTailSession  = "session"
	flagTailAgent    = "agent"
	flagTailType     = "type"
	flagTailSeverity = "severity"
	flagTailCapture  = "capture"
	flagTailFilter   = "filter"
	flagTailSince    = "since"
	flagTailNoFollow = "no-follow"
	flagTailState    = "state"
	flagTailSocket   = "ws"
	flagTailJSON     = "json"
	flagTailUTC      = "utc"
)

const tailHelp = `Print what a relay's agents do, one line an event, as it happens:

   sluice tail
   sluice tail --url https://relay.example --token-file ~/.sluice-token

Of one session only, of failures only, of all tools:

   sluice tail --session demo
   sluice tail --severity warning
   sluice tail --type 'tool.*' --type run.failed

Everything that the relay still holds first, or one session from a place on:

   sluice tail --since all
   sluice tail --since demo:0:41

What it holds now, for another program, and no more:

   sluice tail --no-follow --json | jq .type

Go on tomorrow where it ended today:

   sluice tail --state ~/.sluice-tail --json >> events.ndjson

After a disconnect, and when the relay left events out because the reader was
too slow, tail fetches what it missed, as far as the relay still holds it.
Nothing is printed twice: the last 100,000 events are remembered by source and
id. Gaps and restarts of the relay are reported on standard error. Without
--since, tail judges by an event's own time, give or take a minute, whether it
missed that event of a session that it has not seen yet.

Values of one flag are alternatives, flags hold together. --filter takes the
relay's own filter language in their place. --capture is the level of detail
that is asked for: what an event has above it is left out.

The state file has a position for each source and session. It belongs to one
relay and to one tail at a time, and may be an empty file that is mounted by
itself. After a restart the relay is asked for all that it holds of these
sessions, and the last 4,096 events printed are recognised. If tail is killed,
the events of the last second are printed again.

Exit status: 0 ended by a signal, the end of --no-follow or of the reader of a
pipe; 1 refused or failed; 78 the command line is wrong. Without --no-follow a
relay that is not there is tried again for ever, with it five times in a row.`

func (a *app) tailCommand() *cli.Command {
	return &cli.Command{
		Name:            "tail",
		Usage:           "print events as they happen",
		Description:     tailHelp,
		HideHelpCommand: true,
		// A session's name may hold commas.
		DisableSliceFlagSeparator: true,
		OnUsageError:              cmdline.OnUsageError,
		Flags: append(
			relayFlags(),
			&cli.StringSliceFlag{Name: flagTailSession, Usage: "only this session; may be repeated"},
			&cli.StringSliceFlag{Name: flagTailAgent, Usage: "only this agent; may be repeated"},
			&cli.StringSliceFlag{Name: flagTailType, Usage: "only this type, or all below it as in 'tool.*'; may be repeated"},
			&cli.StringFlag{Name: flagTailSeverity, Usage: "only this severity and above: debug, info, notice, warning, error or critical"},
			&cli.StringFlag{Name: flagTailFilter, Usage: "only what this filter matches, in JSON; in place of the flags above"},
			&cli.StringFlag{
				Name: flagTailCapture, Usage: "no more detail than this level: none, metadata, redacted or full",
				DefaultText: "as it was sent",
			},
			&cli.StringSliceFlag{
				Name: flagTailSince, Usage: "begin with what the relay holds: all, or SESSION:EPOCH:SEQ for what is after that; may be repeated",
				DefaultText: "what is new",
			},
			&cli.BoolFlag{Name: flagTailNoFollow, Usage: "end after what the relay holds (of everything, without --since)"},
			&cli.StringFlag{Name: flagTailState, Usage: "file that keeps the positions from one run to the next", DefaultText: "none"},
			&cli.BoolFlag{Name: flagTailSocket, Usage: "over a WebSocket, not SSE"},
			&cli.BoolFlag{Name: flagTailJSON, Usage: "print the events as they are, one a line"},
			&cli.BoolFlag{Name: flagTailUTC, Usage: "print times in UTC, not in local time"},
		),
		Action: tailAction(a, a.tailOptions, a.runTail),
	}
}

// runTail follows a relay until a signal, or the end of the replay.
func (a *app) runTail(ctx context.Context, cmd *cli.Command, o follow.Options) error {
	out := a.tailSink(cmd)
	out.explainSilence(o.Relay, "--since all", !o.Once && !cmd.IsSet(flagTailSince) && o.State == "")
	err := follow.Follow(ctx, o, out)
	out.endSilence()
	switch {
	case err == nil, platform.BrokenPipe(err) && !errors.Is(err, follow.ErrGaveUp):
		return nil
	case errors.Is(err, follow.ErrOptions):
		return cmdline.UsageError{Err: fmt.Errorf("tail: %w", err)}
	}
	return withTokenHint(cmd, "tail", err)
}

// tailOptions reads the flags. Any error is a cmdline.UsageError.
func (a *app) tailOptions(cmd *cli.Command) (follow.Options, error) {
	o := follow.Options{
		Socket: cmd.Bool(flagTailSocket), Once: cmd.Bool(flagTailNoFollow), State: cmd.String(flagTailState),
		Filter: cmd.String(flagTailFilter), Ceiling: cmd.String(flagTailCapture),
	}
	var err error
	if o.Relay, err = a.relay(cmd); err != nil {
		return o, err
	}
	if err := notEmpty(cmd, flagTailFilter, flagTailState, flagTailCapture, flagTailSeverity); err != nil {
		return o, cmdline.UsageError{Err: err}
	}
	for _, name := range []string{flagTailSession, flagTailAgent, flagTailType} {
		if values := cmd.StringSlice(name); cmd.IsSet(name) && (len(values) == 0 || slices.Contains(values, "")) {
			return o, cmdline.UsageError{Err: fmt.Errorf("--%s is empty", name)}
		}
	}
	s := follow.Selection{
		Sessions: cmd.StringSlice(flagTailSession), Agents: cmd.StringSlice(flagTailAgent),
		Types: cmd.StringSlice(flagTailType), Severity: cmd.String(flagTailSeverity),
	}
	selected, err := s.Filter()
	if err != nil {
		return o, cmdline.UsageError{Err: err}
	}
	if selected != "" {
		if o.Filter != "" {
			return o, cmdline.UsageError{Err: fmt.Errorf("--%s takes the place of --%s, --%s, --%s and --%s",
				flagTailFilter, flagTailSession, flagTailAgent, flagTailType, flagTailSeverity)}
		}
		o.Filter = selected
	}
	for _, text := range cmd.StringSlice(flagTailSince) {
		p, all, err := follow.ParseSince(text)
		if err != nil {
			return o, cmdline.UsageError{Err: fmt.Errorf("--%s: %w", flagTailSince, err)}
		}
		if o.All = o.All || all; !all {
			o.From = append(o.From, p)
		}
	}
	if o.All && len(o.From) > 0 {
		return o, cmdline.UsageError{Err: fmt.Errorf("--%s all has the sessions of every other --%s", flagTailSince, flagTailSince)}
	}
	return o, nil
}

func (a *app) tailSink(cmd *cli.Command) *tailOutput[[]byte, follow.Notice] {
	o := newTailOutput[[]byte, follow.Notice](a, cmd, cmd.Bool(flagTailUTC))
	o.format = func(dst, text []byte) []byte { return append(render.Line(dst, text, o.look), '\n') }
	if cmd.Bool(flagTailJSON) {
		o.format = func(dst, text []byte) []byte {
			return append(bytes.TrimSuffix(printJSON(dst, text), []byte("\n")), '\n')
		}
	}
	return o
}
