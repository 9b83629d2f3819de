package adapter

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/adapter/outbox"
)

// maxHoldMargin is how long before the tool's timeout a held hook gets its reply.
const maxHoldMargin = time.Minute

// steering is a worker's state for cancel, pause and instructions.
type steering struct {
	// immutable after construction
	ctx     context.Context // of the queue commands
	cancel  context.CancelFunc
	running sync.WaitGroup // the queue commands; the mapper has one per session

	// owned by the worker's run
	replies map[string]chan<- []byte // by ticket; each receives once

	// atomic
	sessions atomic.Pointer[[]string] // see Mapper.Steered; nil until the worker has restored them
}

func newSteering() *steering {
	ctx, cancel := context.WithCancel(context.Background())
	return &steering{ctx: ctx, cancel: cancel, replies: map[string]chan<- []byte{}}
}

// close ends the queue commands. The worker's run must have ended.
func (s *steering) close() {
	s.cancel()
	s.running.Wait()
}

// mayAffect reports, without parsing, whether a command may wait for the hook's
// session. Tools use UUIDs, which JSON does not escape.
func (s *steering) mayAffect(payload []byte) bool {
	ids := s.sessions.Load()
	return ids == nil || slices.ContainsFunc(*ids, func(id string) bool { return bytes.Contains(payload, []byte(id)) })
}

func (s *steering) reply(ticket string, body []byte) {
	if reply := s.replies[ticket]; reply != nil {
		delete(s.replies, ticket)
		reply <- body
	}
}

// steer submits a hook whose reply may carry out a command, and returns that
// reply. ctx ends when the tool hangs up.
func (w *worker) steer(ctx context.Context, origin hooks.Origin, payload []byte) ([]byte, error) {
	ticket, reply := outbox.NewID(), make(chan []byte, 1)
	origin.Ticket = ticket
	w.post(func() { w.steering.replies[ticket] = reply })
	err := w.submit(origin, payload, nil)
	w.post(func() {
		if !w.mapper.Holds(ticket) {
			w.steering.reply(ticket, nil)
		}
	})
	// A hook that times out lets the tool's call run.
	timeout := time.After(origin.MayWait - min(origin.MayWait/2, maxHoldMargin))
	for {
		select {
		case body := <-reply:
			return body, err
		case <-timeout:
			w.post(func() { w.apply(w.mapper.Expire(ticket, time.Now())) })
		case <-ctx.Done():
			w.post(func() { w.mapper.HangUp(ticket); w.steering.reply(ticket, nil) })
			return nil, err
		case <-w.done:
			if len(reply) == 0 {
				return nil, err
			}
		}
	}
}

// noteSteered tells the hooks' goroutines which sessions have a command waiting.
func (w *worker) noteSteered() {
	ids := w.mapper.Steered()
	w.steering.sessions.Store(&ids)
}

// applySteering carries out the steering of a result whose events are published.
func (w *worker) applySteering(result hooks.Result) {
	if result.Changed {
		w.noteSteered()
	}
	for _, reply := range result.Steering.Replies {
		w.steering.reply(reply.Question, reply.Body)
	}
	for _, i := range result.Steering.Interrupts {
		w.interrupt(i)
	}
	for _, message := range result.Steering.Queue {
		w.steering.running.Go(func() {
			err := queueInCodex(w.steering.ctx, message)
			if err != nil {
				w.log.Warn("cannot queue an instruction", "session", message.Session, "error", w.server.redactor.Text(err.Error()))
			}
			w.post(func() { w.apply(w.mapper.Queued(message, err == nil, time.Now())) })
		})
	}
}
