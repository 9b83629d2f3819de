package entry

import (
	"math"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// TestOneTextALevel: an event has one frame for each wire and level that
// results, whatever the ceiling that leads to it, and the frame that it came
// with where nothing is rewritten. Covers R197 and W28.
func TestOneTextALevel(t *testing.T) {
	ceiling := map[string]aep.Ceiling{"": aep.NoCeiling}
	for _, name := range []string{"none", "metadata", "redacted", "full"} {
		level, _ := aep.ParseLevel(name)
		ceiling[name] = aep.CeilingAt(level)
	}
	for _, c := range []struct {
		capture, data string
		equal         []string // groups of ceilings with one result, the first is verbatim
	}{
		{"none", "", []string{"|none|metadata|redacted|full"}},
		{"none", "{}", []string{"|metadata|redacted|full", "none"}},
		{"metadata", "{}", []string{"|metadata|redacted|full", "none"}},
		{"redacted", "{}", []string{"|redacted|full", "metadata", "none"}},
		{"full", "{}", []string{"|full", "metadata|redacted", "none"}},
	} {
		var scanner aep.Scanner
		text := relaytest.Event{Session: "s", Type: "run.started", Capture: c.capture, Data: c.data}.JSON()
		if err := scanner.Scan([]byte(text)); err != nil {
			t.Fatal(err)
		}
		ev, err := scanner.Event()
		if err != nil {
			t.Fatal(err)
		}
		log := stream.NewLog(16, math.MaxInt64)
		e := FleetKey{}.Entry(ev)
		log.Append(e)
		for wire := range Wires {
			seen := map[*byte]string{}
			for i, group := range c.equal {
				var first *byte
				for name := range strings.SplitSeq(group, "|") {
					frame := e.Frame(nil, FormOf(ceiling[name], wire))
					if first == nil {
						first = &frame[0]
					}
					if &frame[0] != first {
						t.Errorf("level %s, wire %d: ceiling %q has a text of its own", c.capture, wire, name)
					}
				}
				if other, ok := seen[first]; ok {
					t.Errorf("level %s, wire %d: ceilings %q and %q have one text", c.capture, wire, other, group)
				}
				seen[first] = group
				if verbatim := first == &ev.Frame()[0]; verbatim != (wire == WireSocket && i == 0) {
					t.Errorf("level %s, wire %d, ceilings %q: the text it came with: %v", c.capture, wire, group, verbatim)
				}
			}
		}
	}
}
