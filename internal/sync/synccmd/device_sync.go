package synccmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/sync/device"
)

// lineEvery is the minimum interval between updates of the progress line.
const lineEvery = 100 * time.Millisecond

const deviceSyncHelp = `Sends local changes to the relays and fetches new ones, until none are left:

   sluice device sync
   sluice device sync --blobs --json

It starts immediately, even during a back-off. All relays are synced in parallel, and
a failure at one does not stop the others. With --blobs the
content of attached files is fetched too, not just their rows.

A relay that lost its data, or was restored from a copy, gets everything again.

Events that cannot be decrypted, or belong to another owner, are requested again by
every sync until they arrive intact or you accept their loss: see "sluice device
damaged --help".

A row or file that a relay refuses is named, and the others are still sent. If there
is no room, delete files or rows and sync again: deletions are sent first.

Exit codes: 0 all relays have every row and file, 1 one failed or refused something,
or events are missing (the message says what to do), 78 the command line is wrong.`

func (a *app) deviceSyncCommand() *cli.Command {
	return a.deviceSubcommand("sync", "sync with the relays once", "", deviceSyncHelp, (*deviceRun).sync,
		&cli.BoolFlag{Name: flagDeviceBlobs, Usage: "fetch the content of all attached files too"},
		deviceJSONFlag("print one JSON object"))
}

func (r *deviceRun) sync(ctx context.Context) error {
	if _, err := r.arguments(0, 0); err != nil {
		return err
	}
	return r.with(func(d *device.Device) error { return r.syncNow(ctx, d) })
}

// syncIfAsked syncs after another command with --sync.
func (r *deviceRun) syncIfAsked(ctx context.Context, d *device.Device) error {
	if !r.cmd.Bool(flagDeviceSync) {
		return nil
	}
	return r.syncNow(ctx, d)
}

// syncNow syncs, shows progress and prints the result.
func (r *deviceRun) syncNow(ctx context.Context, d *device.Device) error {
	line := r.startSyncLine()
	report, err := d.Sync(ctx, device.SyncOptions{Progress: line.progress, Blobs: r.cmd.Bool(flagDeviceBlobs)})
	line.end()
	if len(report.Relays) == 0 {
		return err
	}
	var printed error
	switch {
	case r.cmd.Name != "sync": // standard output belongs to the command that was given --sync
		for _, relay := range report.Relays {
			r.say("%s", reportText(relay))
		}
	case r.cmd.Bool(flagDeviceJSON):
		printed = printJSON(r.jsonOut(), reportOf(report))
	default:
		for _, relay := range report.Relays {
			if _, printed = fmt.Fprintln(r.out, render.Escape(reportText(relay))); printed != nil {
				break
			}
		}
	}
	if printed != nil {
		return printed
	}
	if ctx.Err() != nil {
		return errors.Join(err, ctx.Err())
	}
	failed := 0
	for _, relay := range report.Relays {
		if relay.Err != nil {
			failed++
			r.say("%s: %s", relay.Relay, r.explain(relay.Err))
		}
	}
	if failed == 0 {
		return err
	}
	// Errors that belong to no relay follow those of the relays.
	if all, ok := err.(interface{ Unwrap() []error }); ok {
		for _, other := range all.Unwrap()[failed:] {
			r.say("%s", r.explain(other))
		}
	}
	return fmt.Errorf("not in sync with %d of %d relays", failed, len(report.Relays))
}

// reportText says what a sync did with one relay.
func reportText(relay device.RelayReport) string {
	text := fmt.Sprintf("%s: sent %d, received %d, rows changed %d", relay.Relay, relay.Pushed, relay.Pulled, relay.Rows)
	for _, of := range []struct {
		n    int64
		what string
	}{{relay.Restamped, "restamped"}, {relay.Deferred, "for later"}, {relay.Refused, "refused"}, {relay.Missing, "missing"}} {
		if of.n > 0 {
			text += fmt.Sprintf(", %s %d", of.what, of.n)
		}
	}
	if relay.Reseeded {
		text += ", it had lost its data and got everything again"
	}
	if relay.Err != nil {
		text += ", not finished"
	}
	return text
}

// relayReport is what a sync did with one relay, as --json prints it.
type relayReport struct {
	URL       string `json:"url"`
	OK        bool   `json:"ok"`
	Pushed    int64  `json:"pushed"`
	Pulled    int64  `json:"pulled"`
	Rows      int64  `json:"rows"`
	Deferred  int64  `json:"deferred"`
	Restamped int64  `json:"restamped,omitempty"`
	Refused   int64  `json:"refused"`
	Missing   int64  `json:"missing"`
	Reseeded  bool   `json:"reseeded"`
	Error     string `json:"error,omitempty"`
}

// reportOf converts a report to its --json form.
func reportOf(report device.Report) any {
	relays := make([]relayReport, 0, len(report.Relays))
	for _, of := range report.Relays {
		relay := relayReport{
			URL: of.Relay, OK: of.Err == nil, Pushed: of.Pushed, Pulled: of.Pulled, Rows: of.Rows,
			Deferred: of.Deferred, Restamped: of.Restamped, Refused: of.Refused, Missing: of.Missing, Reseeded: of.Reseeded,
		}
		if of.Err != nil {
			relay.Error = of.Err.Error()
		}
		relays = append(relays, relay)
	}
	return struct {
		Relays []relayReport `json:"relays"`
	}{relays}
}

// syncLine shows the progress with all relays in one terminal line.
type syncLine struct {
	// Immutable after construction.
	look render.Options

	mu sync.Mutex
	// Guarded by mu.
	to     *os.File                   // nil if not a terminal
	relays []string                   // in order of their first progress
	last   map[string]device.Progress // by relay
	shown  time.Time                  // zero: not yet
}

// startSyncLine starts the progress line if standard error is a terminal. Until
// it ends, say clears it before printing.
func (r *deviceRun) startSyncLine() *syncLine {
	r.line = &syncLine{to: cmdline.Terminal(r.Stderr), look: cmdline.Look(r.Stdout, true), last: map[string]device.Progress{}}
	return r.line
}

// progress records one relay's progress. Any goroutine may call it.
func (s *syncLine) progress(p device.Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.to == nil {
		return
	}
	if _, known := s.last[p.Relay]; !known {
		s.relays = append(s.relays, p.Relay)
	}
	s.last[p.Relay] = p
	if now := time.Now(); now.Sub(s.shown) >= lineEvery {
		s.shown = now
		fmt.Fprintf(s.to, "\r\x1b[K%s", s.line())
	}
}

func (s *syncLine) line() []byte {
	p := render.NewPen(nil, s.look.Width, false)
	for i, relay := range s.relays {
		if i > 0 {
			p.Put(render.Plain, "; ")
		}
		p.Put(render.Plain, progressText(s.last[relay]))
	}
	return p.End()
}

// progressText formats one relay's progress.
func progressText(p device.Progress) string {
	text := p.Phase + " " + strconv.FormatInt(p.Done, 10)
	if p.Total > p.Done { // otherwise the total is still unknown
		text += " of " + strconv.FormatInt(p.Total, 10)
	}
	if p.Relay != "" {
		text = p.Relay + ": " + text
	}
	return text
}

// clear erases the line until the next update. Any goroutine may call it.
func (s *syncLine) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.to != nil && !s.shown.IsZero() {
		fmt.Fprint(s.to, "\r\x1b[K")
	}
}

// end erases the line and ignores later updates.
func (s *syncLine) end() {
	s.clear()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.to = nil
}
