package monitor

import (
	"context"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
)

// Loop answers questions about one event loop. It does so at the end of a turn,
// so that an answer includes all of that turn's work.
type Loop struct {
	worker *serve.Worker // immutable
	due    []func()      // owned by the loop; bounded by its mailbox
}

func newLoop(w *serve.Worker) *Loop {
	l := &Loop{worker: w}
	w.Loop().AddDrainer(l)
	return l
}

// Drain implements loop.Drainer. It must be the loop's last one.
func (l *Loop) Drain(time.Time) (more bool) {
	due := l.due
	l.due = nil
	for _, answer := range due {
		answer()
	}
	return false
}

// inquiry is a question that may take several turns. It calls answer at most once.
type inquiry[T any] func(ctx context.Context, w *serve.Worker, answer func(T))

func immediate[T any](question func(*serve.Worker) T) inquiry[T] {
	return func(_ context.Context, w *serve.Worker, answer func(T)) { answer(question(w)) }
}

// Ask runs question on a loop, unless ctx has ended by then, and sends its result
// to answers, which must have room. It fails if the loop's mailbox is full.
func Ask[T any](ctx context.Context, l *Loop, answers chan<- T, question func(*serve.Worker) T) error {
	return ask(ctx, l, answers, immediate(question))
}

func ask[T any](ctx context.Context, l *Loop, answers chan<- T, question inquiry[T]) error {
	return l.worker.Loop().Post(func() {
		l.due = append(l.due, func() {
			if ctx.Err() == nil {
				question(ctx, l.worker, func(answer T) { answers <- answer })
			}
		})
	})
}

// Gather asks all of loops, and returns the answers that arrive before ctx ends.
// The error says why some are missing.
func Gather[T any](ctx context.Context, loops []*Loop, question func(*serve.Worker) T) (list []T, err error) {
	return gather(ctx, loops, immediate(question))
}

func gather[T any](ctx context.Context, loops []*Loop, question inquiry[T]) (list []T, err error) {
	answers, asked := make(chan T, len(loops)), 0
	for _, l := range loops {
		if refused := ask(ctx, l, answers, question); refused != nil {
			err = refused
		} else {
			asked++
		}
	}
	for range asked {
		select {
		case answer := <-answers:
			list = append(list, answer)
		case <-ctx.Done():
			return list, ctx.Err()
		}
	}
	return list, err
}

// Count runs a survey on each loop, and returns the sum of the results that it knows of when
// ctx ends. A loop that has begun by then finishes.
func (m *Monitor) Count(ctx context.Context, survey func(*serve.Worker) serve.Survey[int]) (sum int, err error) {
	counts, err := gather(ctx, m.loops, func(ctx context.Context, w *serve.Worker, answer func(int)) {
		survey(w).Run(context.WithoutCancel(ctx), answer)
	})
	for _, n := range counts {
		sum += n
	}
	return sum, err
}

// loopWait is how long a table or a moment waits for a loop that is stuck.
const loopWait = time.Second

// gatherLists joins the lists of all loops. missing counts the loops that did not
// answer within loopWait.
func gatherLists[T any](ctx context.Context, loops []*Loop, question inquiry[[]T]) (list []T, missing int) {
	ctx, cancel := context.WithTimeout(ctx, loopWait)
	defer cancel()
	parts, _ := gather(ctx, loops, question) // reported as missing
	return slices.Concat(parts...), len(loops) - len(parts)
}
