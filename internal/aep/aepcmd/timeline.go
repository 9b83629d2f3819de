package aepcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/timeline"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// Flags of timeline.
const (
	flagTimelineSession = "session"
	flagTimelineFile    = "file"
	flagTimelineJSON    = "json"
	flagTimelineAll     = "all"
	flagTimelineUTC     = "utc"
)

const timelineHelp = `Show what happened in one session, as far as the relay's history or memory
still holds it:

   sluice timeline SESSION
   sluice timeline SESSION --url https://relay.example

SESSION may also be a prefix of the ID, or the project. Without it, timeline
lists the sessions to choose from. It can also read a file
or standard input (JSON lines or a JSON array, optionally gzipped):

   sluice timeline SESSION --file events.ndjson
   zcat events.ndjson.gz | sluice timeline SESSION --file -

Each run contains its steps, tool calls, questions and events, with their start
time, status and duration:

   10:15:12.000 run r_0043 failed 2s -> tool_error: io_error | user
   10:15:13.000   step turn-1
   10:15:13.000     tool Write failed 310ms -> io_error: no space left on device
   10:15:21.000   attention permission still open | May I? [allow|deny] id=01JX

by=bob names the token that sent an answer or command, as the relay has verified
it. by(unverified)=bob is only what the sender has claimed.

An item without an end is "still open", or "no end seen" once its parent has
ended. Agent restarts (new epochs) and missing events are marked where they
occur. Commands appear only when reading a file, because the relay does not
keep them. Only the last 200,000 events are shown; the last line says how many
were left out.

Exit codes: 0 shown, 1 session not found or relay unreachable, 78 usage.`

func (a *app) timelineCommand() *cli.Command {
	return &cli.Command{
		Name:        "timeline",
		Usage:       "show one session as a tree of runs, steps and tools",
		ArgsUsage:   "SESSION",
		Description: timelineHelp,
		Flags: append(
			cmdline.RelayFlags(),
			&cli.StringFlag{Name: flagTimelineSession, Usage: "the `SESSION` to show, instead of the argument"},
			&cli.StringFlag{
				Name: flagTimelineFile, Usage: "read the events from `FILE` instead of the relay; - is standard input",
				DefaultText: "none",
			},
			&cli.BoolFlag{Name: flagTimelineJSON, Usage: "print the tree as JSON"},
			&cli.BoolFlag{Name: flagTimelineAll, Usage: "print every event instead of collapsing repeats of one type"},
			&cli.BoolFlag{Name: flagTimelineUTC, Usage: "print times in UTC, not in local time"},
		),
		Action: a.runTimeline,
	}
}

// runTimeline reads one session and prints it.
func (a *app) runTimeline(ctx context.Context, cmd *cli.Command) error {
	session := cmp.Or(cmd.String(flagTimelineSession), cmd.Args().First())
	switch {
	case session == "" && !cmd.IsSet(flagTimelineFile):
		return a.offerSessions(ctx, cmd, "", "say which session to show")
	case cmd.IsSet(flagTimelineSession) && cmd.Args().Present():
		return cmdline.UsageError{Err: fmt.Errorf("%s takes one session: use the argument or --%s", cmd.FullName(), flagTimelineSession)}
	case cmd.Args().Len() > 1:
		return cmdline.UsageError{Err: fmt.Errorf("%s takes one session, got %q too", cmd.FullName(), cmd.Args().Get(1))}
	case cmd.IsSet(flagTimelineFile) && cmd.IsSet(cmdline.FlagURL):
		return cmdline.UsageError{Err: fmt.Errorf("--%s and --%s cannot be used together", flagTimelineFile, cmdline.FlagURL)}
	}
	b := timeline.New(session)
	var err error
	if cmd.IsSet(flagTimelineFile) {
		err = a.timelineFile(cmd, b, session)
	} else {
		err = a.timelineRelay(ctx, cmd, b, session)
	}
	if errors.Is(err, errNoEvents) {
		ctx := client.WithTurns(ctx) // the lookup's connections may still count when the next request comes
		if s, findErr := a.findSession(ctx, cmd, session); findErr == nil && s.Name != session {
			b = timeline.New(s.Name)
			err = a.timelineRelay(ctx, cmd, b, s.Name)
		} else if findErr != nil && !errors.Is(findErr, errNoSession) {
			err = findErr
		}
	}
	if err != nil {
		return err
	}
	b.KeepPieces = cmd.Bool(flagTimelineAll)
	t := b.Timeline()
	if cmd.Bool(flagTimelineJSON) {
		out := json.NewEncoder(a.JSONOut())
		out.SetEscapeHTML(false)
		return out.Encode(t)
	}
	o := timeline.TextOptions{Options: cmdline.Look(a.Stdout, cmd.Bool(flagTimelineUTC)), All: cmd.Bool(flagTimelineAll)}
	_, err = a.Stdout.Write(t.AppendText(nil, o))
	return err
}

var errNoEvents = errors.New("no events")

// timelineRelay reads the session from the relay. An interrupted replay is
// shown in part.
func (a *app) timelineRelay(ctx context.Context, cmd *cli.Command, b *timeline.Builder, session string) error {
	relay, err := a.Relay(cmd)
	if err != nil {
		return err
	}
	ctx, stop := cmdline.CatchSignal(ctx)
	defer stop()
	switch err = b.Fetch(ctx, relay); {
	case err != nil && b.Len() > 0 && !errors.Is(err, context.Canceled):
		fmt.Fprintf(a.Stderr, "sluice timeline: the timeline is incomplete: %v\n", err)
	case err != nil:
		return fmt.Errorf("timeline: %w", err)
	case b.Len() == 0:
		return fmt.Errorf("timeline: %s holds %w of session %q: see sluice sessions", relay, errNoEvents, session)
	}
	return nil
}

// timelineFile reads the session from a file.
func (a *app) timelineFile(cmd *cli.Command, b *timeline.Builder, session string) error {
	in, err := a.OpenInput(cmd, cmd.String(flagTimelineFile))
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // read-only
	found, err := b.Read(in)
	if err != nil {
		return fmt.Errorf("timeline: %s: %w", in.Name, err)
	}
	if found.Warning != "" {
		fmt.Fprintf(a.Stderr, "sluice timeline: %s: warning: %s\n", in.Name, render.Escape(found.Warning))
	}
	if found.Bad > 0 {
		fmt.Fprintf(a.Stderr, "sluice timeline: %s: line %d is not an event (%d skipped in total): see sluice validate\n",
			in.Name, found.FirstBad, found.Bad)
	}
	if b.Len() > 0 {
		return nil
	}
	others := ""
	if n := len(found.Others); n > 0 {
		others = "; it has " + render.Escape(strings.Join(found.Others[:min(n, offeredSessions)], ", "))
		if n > offeredSessions {
			others += " and others"
		}
	}
	if session == "" {
		return cmdline.UsageError{Err: fmt.Errorf("say which session of %s to show%s", in.Name, others)}
	}
	return fmt.Errorf("timeline: %s has no events of session %q%s", in.Name, session, others)
}
