package relay

import (
	"context"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
)

// gather runs ask on every loop and joins the results. missing counts the loops
// that did not answer within wait.
func gather[T any](ctx context.Context, workers []*serve.Worker, wait time.Duration, ask func(*serve.Worker) []T) (list []T, missing int) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	answers := make(chan []T, len(workers))
	for _, w := range workers {
		_ = w.Loop().Post(func() { // a loop that refuses counts as missing
			if ctx.Err() == nil {
				answers <- ask(w)
			}
		})
	}
	for missing = len(workers); missing > 0; missing-- {
		select {
		case part := <-answers:
			list = append(list, part...)
		case <-ctx.Done():
			return list, missing
		}
	}
	return list, 0
}
