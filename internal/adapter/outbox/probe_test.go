package outbox

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// R1451
func TestProbeReplacesASilentConnection(t *testing.T) {
	old := probeTimeout
	probeTimeout = 10 * time.Millisecond
	t.Cleanup(func() { probeTimeout = old })
	r := newRig(t)
	r.startRelay()
	want := r.progress("s", 1)
	r.awaitSent(1)
	r.Probe("s")
	poll.Until(t, "the end of the probe", func() (over bool) {
		r.update(func() { over = r.reader.probe.segment == nil })
		return over
	})

	r.discard.Store(true)
	want = append(want, r.progress("s", 1)...)
	poll.Until(t, "a lost write", func() bool { return r.link.Load() != nil })
	r.discard.Store(false)
	r.Probe("s")
	r.awaitSent(2)
	r.wantHeld(want)
	r.wantDropped(0, "of a question")
}

// R2854
func TestReconnectReplacesASilentConnection(t *testing.T) {
	r := newRig(t)
	r.startRelay()
	want := r.progress("s", 1)
	r.awaitSent(1)
	r.discard.Store(true)
	want = append(want, r.progress("s", 1)...)
	poll.Until(t, "a lost write", func() bool { return r.link.Load() != nil })
	r.discard.Store(false)
	r.Reconnect("slept")
	r.awaitSent(2)
	r.wantHeld(want)
	r.wantDropped(0, "slept")
}
