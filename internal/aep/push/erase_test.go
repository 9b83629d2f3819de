package push

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/pushtest"
)

// markErased gives the fleet blue a time of erasure in the access file: now.
func (w *world) markErased() (*auth.Withholding, time.Time) {
	withholding, at := w.hub.Auth.StartWithholding(), time.Now()
	w.reload(team + "[fleet.blue]\nerased = " + at.UTC().Format(time.RFC3339Nano) + "\n")
	return withholding, at
}

// Covers R3921, R3924.
func TestAWithheldFleetGetsNoNotifications(t *testing.T) {
	inWorld(t, func(w *world) {
		blue, operator := w.device("blue"), w.device("plain")
		pass(time.Second)
		_, erased := w.markErased()
		if !w.HoldsFleet("blue", erased) || w.HoldsFleet("blue", erased.Add(-time.Minute)) || w.HoldsFleet("red", erased) {
			t.Error("HoldsFleet does not go by the fleet and the time")
		}
		w.emitIn("blue", question("job"))
		pass(time.Minute)
		w.want(blue)
		if got := len(operator.Take()); got != 1 {
			t.Errorf("the operator got %d messages, want 1", got)
		}

		w.reload(team)
		pass(5 * time.Minute)
		if got := len(blue.Take()); got != 1 {
			t.Errorf("once it is served, the fleet got %d messages, want 1", got)
		}
	})
}

// Covers R3922.
func TestDevicesThatAreReadLateWithholdTheirFleet(t *testing.T) {
	inWorld(t, func(w *world) {
		w.device("blue")
		w.Stop()
		path, stored := filepath.Join(w.dir, FileName), w.stored()
		w.check(os.WriteFile(path, []byte("damaged"), 0o600))
		w.start()
		withholding, _ := w.markErased()
		withholding.Check(withholding.List()[0], func() (string, error) { return "", nil })
		w.check(w.hub.Auth.Withheld("blue"))

		w.check(os.WriteFile(path, []byte(stored), 0o600))
		pass(2 * rereadInterval)
		if err := w.hub.Auth.Withheld("blue"); !errors.Is(err, auth.ErrWithheld) {
			t.Errorf("got %v, want %v", err, auth.ErrWithheld)
		}
	})
}

// The operator's device sees all fleets, and so outlasts the erasure.
//
// Covers R4421.
func TestNewsThatWaitsEndsWithItsFleet(t *testing.T) {
	for name, wait := range map[string]time.Duration{"in the inbox": 0, "in a queue": time.Second, "for a retry": 20 * time.Second} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				former, operator := w.device("blue"), w.device("plain")
				former.AnswerWith(answer(503))
				operator.AnswerWith(answer(503))
				w.emitIn("blue", question("job"))
				pass(wait)
				for _, d := range []*pushtest.Device{former, operator} {
					d.Take()
					d.AnswerWith(nil)
				}

				at := time.Now()
				w.hub.EraseFleet("blue", at, func(*hub.Fleet) {})
				w.check(w.EraseFleet("blue", at)())
				pass(time.Millisecond)
				next := w.device("blue")
				pass(long)
				w.want(former)
				w.want(operator)
				w.want(next)

				w.emitIn("blue", question("job"))
				pass(long)
				w.want(former)
				if len(next.Take()) != 1 || len(operator.Take()) != 1 {
					t.Error("the next owner's question was not announced once to each device")
				}
			})
		})
	}
}
