package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
)

const (
	maxFailureRunes = 2000   // of the message in run.failed
	maxPendingKeys  = 10_000 // that a run remembers for a Stop: as many as a fleet may have open (R5024)
	maxWithdrawals  = 16     // of those, at a time
)

// Run is one turn of an agent, from a prompt to its result. Its methods are those of its
// session, and put its ID on their events.
type Run struct {
	// Immutable after construction.
	session    *Session
	id         string
	attributes Attributes
	life       context.Context // ends when the run is stopped or over
	cancel     context.CancelCauseFunc

	withdrawals sync.WaitGroup // of pendingKeys, after a Stop

	// Guarded by Client.mu.
	pendingKeys []string // of its latest questions that have returned pending, oldest first
	keptAsks    int      // calls of Ask with a key that are under way
	stop        *runStop // nil unless it was cancelled
	ended       bool     // its end is queued
}

// runStop says why a run was cancelled.
type runStop struct {
	by      string   // "control" or "shutdown"
	command *Command // may be nil
	err     error
}

// Run publishes the start of a run, calls work, and publishes the run's end: finished if
// work returns nil or an error of [KindPending], and otherwise failed. It returns that error.
// A panic ends the run as failed, and goes on. Open replies and questions end first.
//
// A Stop, [Session.Release], the session's end and [Client.Close] cancel the context of work.
// The run then ends as cancelled, and Run fails with [KindCancelled] whatever work returns.
// A handler of control.cancel can refuse a Stop unless a question is open.
// The run also ends as cancelled if work fails after the caller has cancelled ctx.
//
// A killed worker's run stays open. To end it, emit session.started before Run, but only
// while no other worker runs in the session, as under a job's lock.
func (s *Session) Run(ctx context.Context, prompt string, work func(context.Context, *Run) error) (err error) {
	r := &Run{session: s, id: s.client.newID()}
	r.attributes = Attributes{"run": r.id}
	r.life, r.cancel = context.WithCancelCause(ctx)
	defer r.cancel(nil)
	if err := r.start(ctx, prompt); err != nil {
		return err
	}
	hasReturned := false
	defer func() {
		if hasReturned {
			return
		}
		cause := recover() // nil after runtime.Goexit
		_ = r.finish(fmt.Errorf("the work has not returned: %v", cause), false)
		if cause != nil {
			panic(cause)
		}
	}()
	err = work(r.life, r)
	hasReturned = true
	return r.finish(err, errors.Is(ctx.Err(), context.Canceled))
}

func (r *Run) start(ctx context.Context, prompt string) (err error) {
	s, c := r.session, r.session.client
	data := struct {
		Trigger string `json:"trigger"`
		Prompt  string `json:"prompt,omitempty"`
	}{"user", prompt}
	p := pending{id: c.newID(), typ: "run.started"}
	if p.text, err = s.draft(p.id, p.typ, data, r.attributes); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.roomLocked(ctx, len(p.text)+positionBytes, !c.options.FailWhenFull); err != nil {
		return err
	}
	switch {
	case ctx.Err() != nil:
		return cancelled(ctx)
	case s.released:
		return s.releasedError()
	}
	s.emitLocked(p, r.attributes)
	s.hasRun = true
	c.runs[s.name] = append(c.runs[s.name], r)
	return nil
}

// finish publishes the end for what the work has returned, and returns the error of Run.
func (r *Run) finish(err error, isAbandoned bool) error {
	typ, data := "run.finished", object{}
	switch {
	case err == nil:
	case hasKind(err, KindPending):
		data["summary"] = "Waits for an answer."
	case isAbandoned:
		typ = "run.cancelled"
		data["by"] = "shutdown"
	default:
		typ = "run.failed"
		data["reason"] = "error"
		data["error"] = object{"type": fmt.Sprintf("%T", err), "message": fmt.Sprintf("%.*s", maxFailureRunes, err.Error())}
	}
	c := r.session.client
	defer r.withdrawals.Wait() // the program may close its client next
	c.mu.Lock()
	defer c.mu.Unlock()
	r.endLocked(typ, data)
	if r.stop != nil {
		return r.stop.err
	}
	return err
}

// endLocked queues the run's only end, even if the queue is full. A stop overrides the given one.
func (r *Run) endLocked(typ string, data object) {
	if r.ended {
		return
	}
	s, attributes := r.session, r.attributes
	s.client.endRunLocked(s.name, r.id)
	switch {
	case r.stop != nil && r.stop.command != nil:
		s.reactLocked("run.cancelled", object{"by": r.stop.by}, attributes, r.stop.command)
	case r.stop != nil:
		s.recordLocked("run.cancelled", object{"by": r.stop.by}, attributes)
	case typ == "run.failed":
		s.recordLocked(typ, data, maps.Clone(attributes).with("severity", "error"))
	default:
		s.recordLocked(typ, data, attributes)
	}
}

// stopLocked cancels the work, unless the run is stopped or over.
func (r *Run) stopLocked(by string, command *Command, why string) {
	if r.stop != nil || r.ended {
		return
	}
	r.stop = &runStop{by, command, failure(KindCancelled, "", "the run was cancelled: %s", why)}
	r.cancel(r.stop.err)
	if by != "control" {
		return
	}
	keys := make(chan string, len(r.pendingKeys))
	for _, key := range r.pendingKeys {
		keys <- key
	}
	close(keys)
	for range min(len(r.pendingKeys), maxWithdrawals) {
		r.withdrawals.Go(func() { r.withdrawEach(keys) })
	}
}

// withdrawEach gives up at a failure that the other keys would meet too, such as an outage.
func (r *Run) withdrawEach(keys <-chan string) {
	for key := range keys {
		_, err := r.session.Withdraw(context.WithoutCancel(r.life), key)
		if err == nil {
			continue
		}
		r.session.client.problems.report(err)
		if !hasKind(err, KindRefused) {
			return
		}
	}
}

// stopRunsLocked applies a Stop that has been accepted.
func stopRunsLocked(runs []*Run, command *Command) {
	for _, r := range runs {
		r.stopLocked("control", command, "somebody has stopped it")
	}
}

// shutDownLocked cancels the run, and queues its end without waiting for the work.
func (r *Run) shutDownLocked(why string) {
	r.stopLocked("shutdown", nil, why)
	r.endLocked("", nil)
}

// forgetRunLocked notes that a run's end is about to be queued, by the client or by the caller.
func (c *Client) forgetRunLocked(name, id string) {
	runs := c.runs[name]
	i := slices.IndexFunc(runs, func(r *Run) bool { return r.id == id })
	if i < 0 {
		return
	}
	runs[i].ended = true
	if len(runs) == 1 {
		delete(c.runs, name)
	} else {
		c.runs[name] = slices.Delete(runs, i, i+1)
	}
}

// ID returns the attribute "run" of the run's events.
func (r *Run) ID() string { return r.id }

// Emit is [Session.Emit] for an event of the run.
func (r *Run) Emit(ctx context.Context, typ string, data any, attributes ...Attributes) (id string, err error) {
	return r.session.Emit(ctx, typ, data, append(slices.Clip(attributes), r.attributes)...)
}

// Reply is [Session.Reply] for a message of the run.
func (r *Run) Reply(o ReplyOptions) (*ReplyWriter, error) {
	attributes := Attributes{}
	maps.Copy(attributes, o.Attributes)
	o.Attributes = attributes.with("run", r.id)
	return r.session.Reply(o)
}

// Ask is [Session.Ask] for a question of the run. It fails with [KindCancelled] once the run is
// stopped or over. A Stop of the run also withdraws the questions with a key that Ask is waiting
// for, and the latest 10,000 that have returned [KindPending]. If Ask finds its question withdrawn,
// that cancels the run.
func (r *Run) Ask(ctx context.Context, asked Question) (Answer, error) {
	if r.life.Err() != nil {
		return Answer{}, cancelled(r.life)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.life, cancel)()
	asked.Run = r.id
	ask := r.session.Ask
	if asked.Key != "" {
		ask = r.askKept
	}
	answer, err := ask(ctx, asked)
	if err == nil && r.life.Err() != nil { // a Stop has come together with the answer
		return Answer{}, cancelled(r.life)
	}
	return answer, err
}

func (r *Run) askKept(ctx context.Context, asked Question) (Answer, error) {
	s, c := r.session, r.session.client
	c.mu.Lock()
	r.keptAsks++
	c.mu.Unlock()

	answer, err := s.Ask(ctx, asked)

	c.mu.Lock()
	r.keptAsks--
	r.notePendingLocked(asked.Key, err)
	isWithdrawn := hasReason(err, "withdrawn")
	if isWithdrawn {
		r.stopLocked("control", nil, "its question was withdrawn")
	}
	isStopped := r.stop != nil && r.stop.by == "control"
	c.mu.Unlock()
	if err == nil || isWithdrawn || !isStopped {
		return answer, err
	}
	if err := s.withdrawForGood(context.WithoutCancel(ctx), asked); err != nil {
		c.problems.report(err)
	}
	return Answer{}, cancelled(r.life)
}

// notePendingLocked updates pendingKeys with what Ask has returned for a key.
func (r *Run) notePendingLocked(key string, err error) {
	isOpen := hasKind(err, KindPending)
	if err == nil || isOpen {
		r.pendingKeys = slices.DeleteFunc(r.pendingKeys, func(other string) bool { return other == key })
	}
	if isOpen {
		r.pendingKeys = append(r.pendingKeys, key)
		r.pendingKeys = r.pendingKeys[max(0, len(r.pendingKeys)-maxPendingKeys):]
	}
}

// withdrawForGood withdraws a kept question, also if the relay does not have it yet.
func (s *Session) withdrawForGood(ctx context.Context, asked Question) error {
	if _, err := s.Withdraw(ctx, asked.Key); !hasReason(err, "unknown") {
		return err
	}
	// The first request may still arrive, and must find the question withdrawn.
	asked.NoWait = true
	_, _ = s.Ask(ctx, asked) // the withdrawal tells whether that has worked
	_, err := s.Withdraw(ctx, asked.Key)
	return err
}

func (r *Run) isAskingKeptLocked() bool { return r.keptAsks+len(r.pendingKeys) > 0 }

func hasKind(err error, kind string) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Kind == kind
}

func hasReason(err error, reason string) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Reason == reason
}
