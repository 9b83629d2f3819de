package push

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/pushtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// wantTopics publishes a question and a failed run in each round. It checks that all arrive
// at once, and how many of them have a topic.
func (w *world) wantTopics(d *pushtest.Device, rounds, want int) {
	w.t.Helper()
	got := 0
	for range rounds {
		q := w.emit(question("s"))
		w.emit(relaytest.Event{Type: "run.failed", Session: fmt.Sprint("r", w.seq)})
		pass(soon)
		for _, m := range w.want(d, asks, fails) {
			if m.Topic != "" {
				got++
			}
		}
		w.close(q)
		pass(quietTime)
	}
	if got != want {
		w.t.Errorf("%d of %d messages have a topic, want %d", got, 2*rounds, want)
	}
}

// Covers R3050.
func TestQuestionsAndRunsShareAnAllowanceOfTopics(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.device("ann")
		w.wantTopics(d, 12, 10)
		pass(6 * time.Minute)
		w.wantTopics(d, 2, 1)
		pass(3 * time.Hour)
		w.wantTopics(d, 6, 10)
		w.wantTopics(w.device("ann"), 1, 2)
	})
}

// Covers R3050.
func TestOnlyTimeRefillsTheAllowanceOfTopics(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.device("ann")
		w.wantTopics(d, 5, 10)
		w.restart()
		pass(time.Minute)
		for _, name := range []string{"ann", "bob"} {
			_, err := w.Register(w.grant(name), subscription(d), "")
			w.check(err)
			w.wantTopics(d, 1, 0)
		}
	})
}

func TestTopicsReturnAfterAClockWasAhead(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.device("ann")
		w.mu.Lock()
		w.devices[d.Endpoint].topicsRefilled = time.Now().AddDate(1, 0, 0)
		w.mu.Unlock()
		w.wantTopics(d, 1, 0)
		pass(topicInterval)
		w.wantTopics(d, 1, 1)
	})
}
