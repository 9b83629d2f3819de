package aepcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// parallelOrders is how many commands are under way at once, each on its own connection.
const parallelOrders = 8

// orderReport is what became of one session's command.
type orderReport struct {
	Session string `json:"session"`
	ID      string `json:"id,omitempty"` // of the command
	Result  string `json:"result"`       // accepted, rejected, skipped, no answer or failed
	Reason  string `json:"reason,omitempty"`
	End     string `json:"end,omitempty"` // type of the event that --wait got

	code      int  // of the exit, if this were the only session
	unclaimed bool // no connection claims the session
}

// controlEach sends one command to each session that --filter selects. AEP has no
// broadcast.
func (a *app) controlEach(ctx context.Context, cmd *cli.Command, relay *client.Relay, o publish.Order) error {
	if _, err := aep.ParseFilter([]byte(cmd.String(orderFilter))); err != nil {
		return orderUsage(cmd, fmt.Errorf(`--%s must be a JSON filter such as '{"sluiceproject":"shop"}': %w`, orderFilter, err))
	}
	ctx = withSpare(ctx, relay, &o) // for whichever command is ready first
	defer o.Spare.Close()
	listCtx, cancel := withResponseTimeout(ctx, sessionsTimeout)
	defer cancel()
	list, err := sessions.FetchMatching(listCtx, relay, cmd.String(orderFilter))
	if err != nil {
		return fmt.Errorf("control: %w", err)
	}
	doubt := list.Doubt()
	if len(list.Sessions) == 0 {
		none := fmt.Errorf("--%s selects no session that is still open: see sluice sessions", orderFilter)
		return fmt.Errorf("control: %w", cmp.Or(doubt, none))
	}
	// A doubt about other sessions must not keep these from being stopped.
	err = a.sendToAll(ctx, cmd, relay, o, list.Sessions)
	if _, sent := errors.AsType[cli.ExitCoder](err); doubt != nil && (sent || err == nil) {
		return fmt.Errorf("control: %w", doubt)
	}
	return err
}

// sendToAll shows the targets, asks the user, and reports what becomes of each command.
func (a *app) sendToAll(ctx context.Context, cmd *cli.Command, relay *client.Relay, o publish.Order, targets []sessions.Session) error {
	runs := a.runsToCancel(ctx, cmd, o, targets)
	a.showSessions(targets...)
	switch {
	case cmd.Bool(orderYes):
	case !cmdline.CanAsk(cmd):
		return cmdline.UsageError{Err: fmt.Errorf("nothing was sent: standard input is not a terminal, so confirm with --%s", orderYes)}
	case !a.Confirm(cmd, fmt.Sprintf("Send %s to %s?", cmd.Name, units.Count(len(targets), "session"))):
		return errNotSent
	}
	ctx, stop := a.UntilSignal(ctx)
	defer stop()
	// A slot is free again once the agent has decided, so --wait delays no command.
	reports, slots := make([]chan orderReport, len(targets)), make(chan struct{}, parallelOrders)
	for i, s := range targets {
		reports[i] = make(chan orderReport, 1)
		slots <- struct{}{}
		free, order := sync.OnceFunc(func() { <-slots }), addressed(o, s)
		order.Decided = func(publish.Result) { free() }
		order.Notice = func(string) {} // the report has the last reason
		go func() {
			defer free()
			reports[i] <- a.sendOne(ctx, cmd, relay, order, s, runs[i])
		}()
	}
	var codes []int
	var anyUnclaimed bool
	for i, report := range reports {
		r := <-report
		a.printReport(cmd, targets[i], r)
		codes = append(codes, r.code)
		anyUnclaimed = anyUnclaimed || r.unclaimed
	}
	if anyUnclaimed {
		a.printReclaimHint()
	}
	for _, code := range []int{cmdline.ExitFailed, exitUnanswered, exitRejected} {
		if slices.Contains(codes, code) {
			left := len(slices.DeleteFunc(codes, func(c int) bool { return c == cmdline.ExitOK }))
			return cli.Exit(fmt.Sprintf("control: %s did not succeed in %d of %s", cmd.Name, left, units.Count(len(targets), "session")), code)
		}
	}
	return nil
}

// runLookup returns what runToCancel has chosen for a session.
type runLookup func(context.Context) (string, error)

// runsToCancel returns a lookup for each target. If the user will be asked, it makes them now,
// because a later one could find a run that has started while she was reading (R4367).
func (a *app) runsToCancel(ctx context.Context, cmd *cli.Command, o publish.Order, targets []sessions.Session) []runLookup {
	willAsk := !cmd.Bool(orderYes) && cmdline.CanAsk(cmd)
	runs, slots := make([]runLookup, len(targets)), make(chan struct{}, parallelOrders)
	var early sync.WaitGroup
	for i, s := range targets {
		runs[i] = func(ctx context.Context) (string, error) { return a.runToCancel(ctx, cmd, s) }
		if willAsk && cancelsOpenRun(cmd, o) {
			slots <- struct{}{}
			early.Go(func() {
				run, err := runs[i](ctx)
				runs[i] = func(context.Context) (string, error) { return run, err }
				<-slots
			})
		}
	}
	early.Wait()
	return runs
}

// sendOne sends o to a session.
func (a *app) sendOne(ctx context.Context, cmd *cli.Command, relay *client.Relay, o publish.Order, s sessions.Session, run runLookup) orderReport {
	idle := orderReport{Session: s.Name, Result: "skipped", Reason: "no run is open"}
	if cancelsOpenRun(cmd, o) {
		var err error
		if o.Run, err = run(ctx); err != nil {
			return orderReport{Session: s.Name, Result: "failed", Reason: err.Error(), code: cmdline.ExitFailed}
		} else if o.Run == "" {
			return idle
		}
	}
	if !s.Connected {
		o.Reconnect = 0 // many such sessions would delay the others
	}
	r, err := publish.Command(ctx, relay, o)
	report := orderReport{Session: s.Name, ID: r.ID, Result: r.Decision.String(), Reason: r.Reason, End: r.EndType}
	switch {
	case errors.Is(err, publish.ErrUnclaimed):
		report.Result = "skipped"
		report.Reason = "its agent is not connected"
		report.code = exitRejected
		report.unclaimed = true
	case err != nil && r.Decision == publish.Unanswered:
		report.Result = "failed"
		report.Reason = err.Error()
		report.code = cmdline.ExitFailed
	case r.Decision == publish.Rejected && o.Run != "" && s.Run == "": // no subagent has outlived that run
		return idle
	case r.Decision == publish.Rejected && strings.HasPrefix(r.Reason, aep.CodeUnsupported):
		report.Result, report.code = "skipped", exitRejected
	case r.Decision == publish.Rejected:
		report.code = exitRejected
	case r.Decision == publish.Unanswered:
		report.Reason, report.code = "it may have been applied, or may still run; the command's ID is "+r.ID, exitUnanswered
	case o.Wait > 0 && r.End == nil:
		report.Reason, report.code = "not completed yet", exitUnanswered
	case r.EndType == aep.TypeInstructionDropped:
		report.Reason, report.code = dropReason(r), exitRejected
	}
	return report
}

func (a *app) printReport(cmd *cli.Command, s sessions.Session, r orderReport) {
	if cmd.Bool(orderJSON) {
		text, _ := json.Marshal(r) // strings cannot fail
		fmt.Fprintf(a.JSONOut(), "%s\n", termsafe.AppendJSON(nil, text))
		return
	}
	fmt.Fprintf(a.Stdout, "%s: %s\n", describeSession(s), client.Join(client.Join(r.Result, r.End), r.Reason))
}
