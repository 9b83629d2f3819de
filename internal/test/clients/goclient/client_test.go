package goclient

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/engine/client"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

type handlers = map[string]func(context.Context, client.Command) error

func wantKind(t *testing.T, err error, kind string) {
	t.Helper()
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Kind != kind {
		t.Errorf("got %v, want an error of the kind %s", err, kind)
	}
}

// LINK-2: the queue is so small that the goroutines wait for room.
func TestGoroutinesShareASession(t *testing.T) {
	t.Parallel()
	c := connect(t, client.Options{URL: startRelay(t), MaxPending: 4 << 10})
	const writers, each = 8, 50
	var all sync.WaitGroup
	defer all.Wait()
	for range writers {
		all.Go(func() {
			for i := range each {
				if _, err := c.Session("s").Emit(t.Context(), "x.test.step.done", map[string]int{"i": i}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	var next int64
	for item, err := range c.Follow(t.Context(), client.FollowOptions{Cursor: "start"}) {
		must(t, err)
		if item.Event == nil || item.Event.Seq != next {
			t.Fatalf("got %+v, want seq %d", item, next)
		}
		next++
		if next == writers*each {
			break
		}
	}
}

// The relay disconnects at invalid UTF-8 (R333), so such an event would block the queue for ever.
func TestWhatIsNoJSONObjectIsNotQueued(t *testing.T) {
	t.Parallel()
	c := connect(t, client.Options{URL: startRelay(t)})
	for _, data := range []any{[]byte("{\"a\":\"\xff\"}"), "{", 5, func() {}} {
		_, err := c.Session("s").Emit(t.Context(), "x.test.step.done", data)
		wantKind(t, err, client.KindUsage)
		wantKind(t, c.Send(t.Context(), data), client.KindUsage)
	}
	wantKind(t, c.Send(t.Context(), nil), client.KindUsage)
	wantKind(t, c.Send(t.Context(), (*client.Event)(nil)), client.KindUsage)
}

// R2759
func TestHandlerThatPanicsRejects(t *testing.T) {
	t.Parallel()
	problems := make(chan error, 8)
	c := connect(t, client.Options{
		URL: startRelay(t), OnProblem: func(err error) { problems <- err },
		Commands: handlers{"control.pause": func(context.Context, client.Command) error { panic("out of order") }},
	})
	_, err := c.Session("s").Emit(t.Context(), "session.started", nil)
	must(t, errors.Join(err, c.Flush(t.Context())))
	_, err = c.Command(t.Context(), client.Order{Session: "s", Type: "control.pause"})
	wantKind(t, err, client.KindRejected)
	if problem := <-problems; !strings.Contains(problem.Error(), "out of order") {
		t.Errorf("the problem is %v", problem)
	}
}

// R2754. It is not parallel, because it looks at all goroutines.
func TestContextsAndCloseEndEverything(t *testing.T) {
	c := connect(t, client.Options{URL: startRelay(t)})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	start := func(ctx context.Context, session string) <-chan error {
		results := make(chan error, 2)
		go func() {
			_, err := c.Session(session).Ask(ctx, client.Question{Prompt: "Go on?"})
			results <- err
		}()
		following := make(chan struct{})
		go func() {
			var last error
			opened := sync.OnceFunc(func() { close(following) })
			for _, last = range c.Follow(ctx, client.FollowOptions{Filter: map[string]any{"session": session}, Cursor: "start"}) {
				opened()
			}
			results <- last
		}()
		<-following
		return results
	}
	byContext, byClose := start(ctx, "a"), start(t.Context(), "b")
	cancel()
	for range 2 {
		if err := <-byContext; !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the context's error", err)
		}
	}
	must(t, c.Close(t.Context()))
	wantKind(t, errors.Join(<-byClose, <-byClose), client.KindCancelled)
	poll.Until(t, "the end of the client's goroutines", func() bool {
		stacks := make([]byte, 1<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		return !strings.Contains(string(stacks), "/engine/client.")
	})
}
