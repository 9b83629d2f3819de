package fanout

import (
	"testing"

	"github.com/sluice-relay/sluice/engine/stream"
)

func TestFormerNamesForward(t *testing.T) {
	for reason, want := range map[Cut]string{CutHard: "hard-limit", CutOverrun: "log-overrun", CutPanic: "internal-error"} {
		if got := DisconnectReason.String(reason); got != want {
			t.Errorf("reason %d is %s, want %s", reason, got, want)
		}
	}

	var s Set
	s.scheduler.noisy.from.Store(7)
	if p, ok := s.FloodFrom(); p != 7 || !ok {
		t.Errorf("FloodFrom returns %d, %t, want 7, true", p, ok)
	}

	o := Output{unsent: &unsentQueue{bytes: 5}}
	if n := o.OwedBytes(); n != 5 {
		t.Errorf("OwedBytes returns %d, want 5", n)
	}

	s.log = stream.NewLog(64, 1<<20)
	w := NewWaker([]*Set{&s})
	s.log.Append(&stream.Entry{})
	w.Ring()
	if got := w.routers[0].next(); got != s.log.Next() {
		t.Errorf("Ring has routed the log up to %d, want %d", got, s.log.Next())
	}
}
