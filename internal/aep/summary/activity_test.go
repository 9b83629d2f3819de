package summary

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

func TestTheRunningCountOfTextEqualsANewCount(t *testing.T) {
	types := []string{
		"attention.requested", "attention.answered", "run.started", "run.finished",
		"tool.requested", "tool.completed", "session.started",
	}
	const form = `{"aep":"0.1","id":"q%d","source":"aep://h/agent/a%d","agent":"a","time":"2026-01-01T00:00:00Z",` +
		`"type":%q,"session":"s","epoch":%d,"seq":%d,"run":"r%d","subject":"q%d"}`
	// With few names, events close and repeat each other. With many, the lists overflow.
	for _, names := range []int{20, 100_000} {
		random := rand.New(rand.NewPCG(1, 2))
		a := newActivity("s")
		for i := range 8 * maxOpenQuestions {
			name := func() int { return random.IntN(names) }
			text := fmt.Appendf(nil, form, name(), name(), types[random.IntN(len(types))], i/1000, i+random.IntN(5), name(), name())
			var scanner aep.Scanner
			if err := scanner.Scan(text); err != nil {
				t.Fatal(err)
			}
			ev, err := scanner.Event()
			if err != nil {
				t.Fatal(err)
			}
			a.add(ev, false)

			counted := *a.begin()
			counted.measure()
			if a.work.textBytes != counted.textBytes {
				t.Fatalf("%d bytes, want %d, after %s", a.work.textBytes, counted.textBytes, text)
			}
		}
	}
}
