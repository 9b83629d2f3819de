package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/aepwsclient"
	"github.com/sluice-relay/sluice/internal/cmdline"
	"github.com/sluice-relay/sluice/internal/platform"
	"github.com/sluice-relay/sluice/internal/termsafe"
)

// Flags of aepws tail.
const (
	flagAEPWSType         = "type"
	flagAEPWSSource       = "source"
	flagAEPWSTarget       = "target"
	flagAEPWSTopic        = "topic"
	flagAEPWSSession      = "session"
	flagAEPWSConversation = "conversation"
	flagAEPWSTask         = "task"
	flagAEPWSCursor       = "cursor"
	flagAEPWSCursorFile   = "cursor-file"
	flagAEPWSJSON         = "json"
	flagAEPWSCount        = "count"
)

const aepwsTailHelp = `Prints the events of agents, one line an event, as they come:

   sluice aepws tail
   sluice aepws tail --type 'task.*' --type tool.call.failed --target planner

Values of one flag are alternatives, flags hold together. In a type * is one
segment, at the end one or more; alone it is every type. Without --type, --source,
--target and --topic every type is meant.

A line has the event's number, its time, type, source and target, what it belongs
to, and the first members of the payload.

Everything that the relay still holds first, or what came after a cursor:

   sluice aepws tail --cursor start:0
   sluice aepws tail --cursor evt_01JZ0000000000000000000000:42 --count 10

Go on tomorrow where it ended today:

   sluice aepws tail --mode replayable --cursor-file cursor --json >> events.ndjson

With --json each event is printed as it was delivered. Its member delivery has the
cursor. On a terminal, characters that it would act on are spelled out.

A connection that is lost is made again, and what was missed is asked for by the
cursor of the last event. What is missing all the same is said on standard error:
a gap, when the relay no longer holds the events behind the cursor, or does not
know it; events that it left out of a live stream of mode best_effort because this
reader is too slow; messages that cannot be read. A subscription that expires is
made again behind its last cursor.

With --mode at_least_once or replayable, events that were published so too are
acknowledged after they were written. An event that the relay sends again because
that came late is not printed twice. What has no acknowledgement after some
attempts becomes a dead letter: --type event.dead_lettered shows those.

The cursor file has one cursor and is replaced whole, at most once a second and at
the end, after the event was written. It goes before --cursor once it is there. If
tail is killed, what was printed in the last second comes again.

The token comes from the first that is set of --token-file, AEPWS_TOKEN,
AEP_TOKEN and AEP_TOKEN_FILE.

Exit status: 0 ended by a signal, by --count or by the reader of a pipe; 1 refused
or failed, as by a filter that the relay rejects, or when another connection opens
the same session; 78 the command line is wrong. A relay that is not there, or full
(503), is tried again for ever.`

func (a *app) aepwsTailCommand() *cli.Command {
	values := func(name, usage string) cli.Flag {
		return &cli.StringSliceFlag{Name: name, Usage: usage + "; may be repeated"}
	}
	return &cli.Command{
		Name:            "tail",
		Usage:           "print events as they come",
		Description:     aepwsTailHelp,
		HideHelpCommand: true,
		// A name may hold commas.
		DisableSliceFlagSeparator: true,
		OnUsageError:              cmdline.OnUsageError,
		Flags: append(
			aepwsFlags(),
			values(flagAEPWSType, "only types of this `PATTERN`"),
			values(flagAEPWSSource, "only events from this `SOURCE`"),
			values(flagAEPWSTarget, "only events to this `TARGET`"),
			values(flagAEPWSTopic, "only events of this `TOPIC`"),
			values(flagAEPWSSession, "only events of this `SESSION`"),
			values(flagAEPWSConversation, "only events of this `CONVERSATION`"),
			values(flagAEPWSTask, "only events of this `TASK`"),
			&cli.StringFlag{
				Name: flagAEPWSMode, Usage: "`MODE` of delivery: best_effort, at_least_once or replayable",
				DefaultText: "each event's own",
			},
			&cli.StringFlag{Name: flagAEPWSCursor, Usage: "begin after this `CURSOR`; start:0 is with everything held", DefaultText: "what is new"},
			&cli.StringFlag{Name: flagAEPWSCursorFile, Usage: "`FILE` that keeps the cursor from one run to the next", DefaultText: "none"},
			&cli.BoolFlag{Name: flagAEPWSJSON, Usage: "print the events as they are, one a line"},
			&cli.Int64Flag{Name: flagAEPWSCount, Usage: "end after `N` events", DefaultText: "never"},
		),
		Action: tailAction(a, a.aepwsTailOptions, a.runAEPWSTail),
	}
}

// runAEPWSTail follows a subscription until ctx ends or --count is reached.
func (a *app) runAEPWSTail(ctx context.Context, cmd *cli.Command, o aepwsclient.Options) error {
	out := a.aepwsSink(cmd)
	out.explainSilence(o.Peer.Relay, "--cursor start:0", o.Cursor == "" && o.CursorFile == "")
	stats, err := aepwsclient.Follow(ctx, o, out)
	out.endSilence()
	if stats.Malformed+stats.Dropped+stats.Gaps > 0 {
		fmt.Fprintf(a.stderr, "%s: incomplete: %d gaps, %d events left out by the relay, %d messages that could not be read\n",
			cmd.FullName(), stats.Gaps, stats.Dropped, stats.Malformed)
	}
	if err == nil || platform.BrokenPipe(err) && !errors.Is(err, client.ErrCursorFile) {
		return nil
	}
	return withTokenHint(cmd, commandName(cmd), err)
}

// aepwsTailOptions reads the flags. Any error is a cmdline.UsageError.
func (a *app) aepwsTailOptions(cmd *cli.Command) (o aepwsclient.Options, err error) {
	if o.Peer, err = a.aepwsPeer(cmd); err != nil {
		return o, err
	}
	usage := func(format string, args ...any) (aepwsclient.Options, error) {
		return o, cmdline.UsageError{Err: fmt.Errorf(format, args...)}
	}
	if err := notEmpty(cmd, flagAEPWSCursor, flagAEPWSCursorFile); err != nil {
		return usage("%w", err)
	}
	for _, of := range []struct {
		name string
		to   *[]string
	}{
		{flagAEPWSType, &o.Filter.Types},
		{flagAEPWSSource, &o.Filter.Sources},
		{flagAEPWSTarget, &o.Filter.Targets},
		{flagAEPWSTopic, &o.Filter.Topics},
		{flagAEPWSSession, &o.Filter.Sessions},
		{flagAEPWSConversation, &o.Filter.Conversations},
		{flagAEPWSTask, &o.Filter.Tasks},
	} {
		values := cmd.StringSlice(of.name)
		if cmd.IsSet(of.name) && (len(values) == 0 || slices.Contains(values, "")) {
			return usage("--%s is empty", of.name)
		}
		*of.to = values
	}
	if o.Filter.Mode, err = aepwsMode(cmd); err != nil {
		return o, err
	}
	o.Cursor, o.CursorFile = cmd.String(flagAEPWSCursor), cmd.String(flagAEPWSCursorFile)
	if o.Cursor != "" {
		if err := aepwsclient.CheckCursor(o.Cursor); err != nil {
			return usage("--%s: %w, got %q", flagAEPWSCursor, err, o.Cursor)
		}
	}
	if o.Count = cmd.Int64(flagAEPWSCount); o.Count < 0 || o.Count == 0 && cmd.IsSet(flagAEPWSCount) {
		return usage("--%s is at least 1", flagAEPWSCount)
	}
	return o, nil
}

func (a *app) aepwsSink(cmd *cli.Command) *tailOutput[*aepwsclient.Event, aepwsclient.Notice] {
	o := newTailOutput[*aepwsclient.Event, aepwsclient.Notice](a, cmd, true)
	line := func(dst []byte, e *aepwsclient.Event) []byte { return aepwsclient.Line(dst, e, o.look) }
	if cmd.Bool(flagAEPWSJSON) {
		line = aepwsJSON(o.onTerminal)
	}
	o.format = func(dst []byte, e *aepwsclient.Event) []byte { return append(line(dst, e), '\n') }
	return o
}

// aepwsJSON returns the --json format. On a terminal it escapes control
// characters.
func aepwsJSON(onTerminal bool) func([]byte, *aepwsclient.Event) []byte {
	return func(dst []byte, e *aepwsclient.Event) []byte {
		if !onTerminal {
			return printJSON(dst, e.Text)
		}
		return termsafe.AppendJSON(dst, printJSON(nil, e.Text))
	}
}
