package aepwsserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// subscribeInEveryWay opens each kind of subscriber. None acknowledges anything. Half of them
// select only large events, so that no small one overwrites what they have kept.
func (r *rig) subscribeInEveryWay(members string) (wires []*wire) {
	for _, offer := range []string{"none", offerBatches, offerAlone} {
		for _, mode := range []string{"best_effort", "at_least_once", "replayable"} {
			for _, types := range []string{"task.*", "task.large.*"} {
				w := r.dial(0)
				w.say(handshake(fmt.Sprint("session_id=s", len(r.wires)), "Sec-WebSocket-Extensions: "+offer))
				w.tell(fmt.Sprintf(`{"type":"subscription.requested","payload":{"types":%q,"delivery_mode":%q%s}}`, types, mode, members))
				wires = append(wires, w)
			}
		}
	}
	return wires
}

func TestLargeEventsLeaveMemoryOnceTheyAreDisplaced(t *testing.T) {
	const tailEntries, events = 16, 6
	r := newRig(t, rigConfig{deliver: true, compress: fanout.CompressOn})
	tail := newTail(0, tailEntries, 64<<20)
	r.surface.hub.tail = tail
	publisher := r.open("large")
	publisher.tell(event("first"))
	r.answered()

	live := r.subscribeInEveryWay("")
	slow := r.subscribeInEveryWay("")
	for _, w := range slow {
		w.Stall()
	}
	var large relaytest.Garbage
	for i := range events {
		name := fmt.Sprint("n", i)
		publisher.tell(fmt.Sprintf(`{"aep_version":"0.1","id":%q,"type":"task.large.%[1]s","source":"agent:%[1]s","task_id":%[1]q,`+
			`"correlation_id":%[1]q,"created_at":"2026-01-01T00:00:00Z","payload":{"text":%q}}`, name, strings.Repeat("x", 100_000)))
		r.answered()
		large.Watch(name, tail.at(tail.next()-1).text)
	}
	for _, w := range slow {
		w.Room(simloop.Unlimited)
	}
	late := r.subscribeInEveryWay(`,"from_cursor":"first:1"`)
	r.pass(step)
	if got, want := r.surface.hub.counts.delivered.Load(), events*(len(live)+len(slow)+len(late)); got != int64(want) {
		t.Fatalf("%d deliveries, want %d", got, want)
	}

	other := r.open("small")
	for i := range tailEntries {
		other.tell(event(fmt.Sprint("small", i)))
		r.answered()
	}
	large.WantCollected(t, "while the subscribers stay")
	for _, w := range r.wires {
		w.Reset()
	}
	r.pass(step)
	large.WantCollected(t, "after they have left")
}
