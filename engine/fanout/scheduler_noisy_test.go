package fanout_test

import (
	"testing"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// R1804
func TestANoisyPublishersBatchYieldsAndReportsProgress(t *testing.T) {
	for name, events := range map[string]string{"urgent": "append noisy 0:1 sev=error", "half full": "append noisy 0:1 size=600"} {
		d := simloop.NewDriver()
		script(t, d, `limits look=1 batch=1000
			socket c1..c21
			subscribe c1..c20 delay=250 noack filter=session:noisy
			subscribe c21 delay=250 noack filter=session:other
			drain`)
		e := d.Engine()
		set, first := e.Sets[0], e.Log.Next()
		set.IsFlood = func(e *stream.Entry) bool { return e.Session == "noisy" }
		script(t, d, events+`
			append other 0:1 sev=error
			turn budget=4
			expect c21 [other 0:1]
			expect c20 nothing`)
		if at, ok := set.NoisyFrom(); !ok || at != first {
			t.Errorf("%s: the noisy batch is unwritten from %d (%t), want %d", name, at, ok, first)
		}
		var told bool
		set.OnProgress = func() { told = true }
		script(t, d, "drain\nexpect c1..c20 [noisy 0:1]")
		if _, ok := set.NoisyFrom(); ok || !told {
			t.Errorf("%s: after the writes, unwritten: %t, progress reported: %t", name, ok, told)
		}
	}
}
