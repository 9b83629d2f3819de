package netloop

import (
	"testing"
	"time"
)

func TestMeterCountsWorkOnceAndNoSleep(t *testing.T) {
	const ms = time.Millisecond
	var m meter
	m.enterAt(10 * ms)
	m.enterAt(11 * ms) // nested
	m.leaveAt(12 * ms)
	m.leaveAt(13 * ms)
	m.enterAt(13*ms + awakeGap) // after the reactor's read
	m.leaveAt(14 * ms)
	m.enterAt(50 * ms) // after a sleep
	m.leaveAt(51 * ms)
	if m.Busy != 5*ms {
		t.Errorf("busy for %v, want 5ms", m.Busy)
	}
}
