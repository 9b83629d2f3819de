package outbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// The waits between connections are short, because a question may be waiting.
	firstWait = 100 * time.Millisecond
	maxWait   = 3 * time.Second
	// maxClaimBytes keeps the hello below the relay's limit of 64 KiB.
	maxClaimBytes = 56 << 10
	// maxUnanswered is how many connections in a row may fail to learn the cursor's
	// state. The log is then sent again, which is always safe.
	maxUnanswered = 3
)

var errLost = errors.New("the relay has lost events")

// send reconnects until ctx ends. It also retries after a refusal such as a wrong
// token, because the relay may be restarted with other settings.
func (o *Outbox) send(ctx context.Context) {
	retry := client.NewReconnector(client.Pause, func(kind client.NoticeKind, reason string) {
		o.cfg.Log.Warn(client.OutageText(kind, reason))
	})
	retry.Backoff = client.Backoff{First: firstWait, Longest: maxWait}
	var patience publish.Patience
	for {
		err := o.attempt(ctx, retry, &patience)
		o.update(func() { o.status.Connected, o.status.Error = false, client.Clean(err.Error()) })
		if ctx.Err() != nil || retry.Wait(ctx, err) != nil {
			return
		}
	}
}

// attempt sends the log until the connection fails, and returns why.
func (o *Outbox) attempt(ctx context.Context, retry *client.Reconnector, patience *publish.Patience) error {
	ctx, cancel := context.WithCancelCause(ctx)
	context.AfterFunc(ctx, o.wake)
	r := &reader{o: o, ctx: ctx, cancel: cancel}
	sent := o.Status().Sent
	_, err := publish.Run(ctx, o.cfg.Relay, r, publish.Options{
		Patience: patience,
		Socket: &publish.Socket{
			Agent: o.cfg.Agent, Instance: o.cfg.Instance, Accepts: o.cfg.Accepts,
			OnCommandFrom: o.cfg.OnCommand, OnUnauthorized: o.unauthorized,
			Claims: o.claims, Release: o.isClosed, OnRights: o.cfg.OnRights, OnHello: r.start,
			JustInTime: true, OnAdvance: func() { o.update(r.advanceProbeLocked) },
			OnCursor: func(cursor string) { o.update(func() { o.state.Cursor, o.unsaved = cursor, true }) },
			OnConnect: func() {
				retry.Connected()
				o.cfg.Log.Info("connected to the relay")
			},
		},
		Wait: func(ctx context.Context, failure error) error {
			if publish.TooLong(failure) {
				return client.Pause(ctx, firstWait)
			}
			return failure
		},
		Refused: func(refusal publish.Refusal) {
			o.cfg.Log.Warn("the relay refused an event", "reason", refusal.Reason)
			o.update(func() {
				o.status.Refused++
				o.status.LastRefusal = refusal.Reason
			})
		},
		Notice:  func(text string) { o.cfg.Log.Warn(text) },
		Totals:  func(s publish.Stats) { o.update(func() { o.status.Sent = sent + s.Events }) },
		Settled: func(line int64) { o.update(func() { r.settleLocked(line) }) },
	})
	cancel(err)
	o.update(r.endProbeLocked)
	return context.Cause(ctx)
}

// unauthorized reports an event that the token may not publish, if it is an open
// question.
func (o *Outbox) unauthorized(id string) {
	scope := scopeQuestion + id
	o.mu.Lock()
	open := slices.ContainsFunc(o.kept, func(k keptEvent) bool { return k.Opens == scope })
	o.mu.Unlock()
	if open && o.cfg.OnQuestionRefused != nil {
		o.cfg.OnQuestionRefused(id)
	}
}

// claims returns the most recently active open sessions that fit into a hello.
// The others are claimed by their next event.
func (o *Outbox) claims() (names []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	open, size := o.openSessionsLocked(), 0
	slices.SortFunc(open, func(a, b *session) int { return b.written.Compare(a.written) })
	for _, s := range open {
		quoted, _ := json.Marshal(s.name) // a string always encodes
		if n := size + len(quoted) + 1; n <= maxClaimBytes {
			names, size = append(names, s.name), n
		}
	}
	return names
}

// isClosed reports whether a session's claim may go. An end that is sent again may be that of a
// session which has resumed since.
func (o *Outbox) isClosed(name string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.sessions[name]
	return s == nil || !s.open
}

// start decides where reading begins, given the relay's hello (R875).
func (r *reader) start(boot string, cursors bool) error {
	o := r.o
	lost, err := o.lost(r.ctx, boot, cursors)
	if err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if r.started { // package publish has reconnected to find an oversized event
		if lost && boot+o.state.Boot != "" {
			return errLost
		}
		return nil
	}
	for _, g := range o.segments {
		if lost {
			g.acked = position{}
		}
		g.read = g.acked
	}
	if lost || !cursors {
		o.state.Cursor = ""
	}
	o.state.MustResendEndings = o.state.MustResendEndings || lost
	o.markQuestionsLocked()
	r.resend = o.resendLocked()
	if len(r.resend) == 0 {
		o.state.MustResendEndings = false
	}
	r.started = true
	o.state.Boot = boot
	o.unsaved = true
	o.reader = r
	o.status.Connected = true
	o.status.Error = ""
	o.changed.Broadcast()
	return nil
}

// lost reports whether the relay may have lost acknowledged events. The boot id
// decides if there is no cursor to ask about, or the relay refuses the question.
func (o *Outbox) lost(ctx context.Context, boot string, cursors bool) (bool, error) {
	o.mu.Lock()
	cursor, newBoot := o.state.Cursor, boot == "" || boot != o.state.Boot
	o.mu.Unlock()
	if !cursors || cursor == "" {
		return newBoot, nil
	}
	lost, err := publish.Lost(ctx, o.cfg.Relay, cursor)
	switch {
	case client.Refused(err):
		lost = newBoot
	case err != nil:
		o.unanswered++
		if o.unanswered < maxUnanswered || ctx.Err() != nil {
			return false, fmt.Errorf("cannot ask whether the relay has the delivered events: %w", err)
		}
		lost = true
	case lost:
		o.cfg.Log.Info("the relay has lost delivered events; sending the log again")
	}
	o.unanswered = 0
	return lost, nil
}
