package store

import (
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// Covers R4496.
func TestARefillKeepsToTheSharedRoom(t *testing.T) {
	const room, entryBytes, newest = 10_000, 100, 1000
	busy, busier, quiet, own := new(hub.Fleet), new(hub.Fleet), new(hub.Fleet), new(hub.Fleet)
	r := refilling{partial: map[*hub.Fleet]bool{}, shared: newSharedRoom(room)}
	for _, f := range []*hub.Fleet{busy, busier, quiet} {
		r.shared.join(f)
	}
	every := map[*hub.Fleet]uint64{busier: 1, busy: 2, quiet: 100, own: 1}
	r.noteLoss()
	for batch := uint64(newest); batch > 0; batch-- {
		for _, f := range []*hub.Fleet{busier, busy, quiet, own} {
			if batch%every[f] == 0 && !r.shared.isCut(f, 0) {
				r.found.push(refilled{fleet: f, entry: &stream.Entry{SizeBytes: entryBytes}, at: summary.Place{Batch: batch}})
				r.share(f, entryBytes)
			}
		}
	}
	counts := map[*hub.Fleet]uint64{}
	for _, e := range slices.Collect(r.found.all)[1:] {
		if want := newest - counts[e.fleet]*every[e.fleet]; e.at.Batch != want {
			t.Fatalf("a fleet has kept batch %d in place of %d", e.at.Batch, want)
		}
		counts[e.fleet]++
	}
	if shared := counts[busy] + counts[busier] + counts[quiet]; shared*entryBytes > room+room/roomSlack {
		t.Errorf("%d entries exceed the room", shared)
	}
	if counts[busy] < 45 || counts[busier] < 45 || !r.partial[busy] || !r.partial[busier] {
		t.Errorf("the large fleets have %d and %d entries, want their share and a gap", counts[busy], counts[busier])
	}
	if counts[quiet] != 10 || counts[own] != newest || r.partial[quiet] || r.partial[own] {
		t.Errorf("the other fleets have %d and %d entries, want all and no gap", counts[quiet], counts[own])
	}
}

// Covers R4496.
func TestARefillKeepsAllOfASessionThatIsStillInUse(t *testing.T) {
	const room, entryBytes, batches = 10_000, 100, 50
	f := new(hub.Fleet)
	r := refilling{partial: map[*hub.Fleet]bool{}, shared: newSharedRoom(room)}
	r.shared.join(f)
	take := func(rank int) {
		if !r.shared.isCut(f, rank) {
			r.found.push(refilled{fleet: f, entry: &stream.Entry{SizeBytes: entryBytes}, rank: rank})
			r.share(f, entryBytes)
		}
	}
	for batch := range batches { // each has an entry of the lasting session, and a whole short one
		take(0)
		for range 10 {
			take(1 + batch)
		}
	}
	counts := map[int]int{}
	found := slices.Collect(r.found.all)
	for _, e := range found {
		counts[e.rank]++
	}
	if counts[0] != batches || counts[1] != 10 || len(found)*entryBytes > room+room/roomSlack || !r.partial[f] {
		t.Errorf("the sessions have %v entries by rank, want all of the most recent ones within the room, and a gap", counts)
	}
}

// Covers R4496.
func TestARefillRemembersWhereACutSessionEnded(t *testing.T) {
	log := stream.NewLog(16, 1<<20)
	f := &hub.Fleet{Buffers: session.New(session.Config{EventsPerSession: 9, Sessions: 9}, log)}
	r := refilling{partial: map[*hub.Fleet]bool{}, shared: newSharedRoom(10)}
	r.shared.join(f)
	write := summary.LastWrite{Session: "cut", At: summary.Place{Batch: 2}}
	r.ends = []*sessionEnd{{fleet: f, rank: 1, write: write, highest: stream.Sequence{Seq: 7}}}
	r.found.push(refilled{fleet: f, entry: &stream.Entry{SizeBytes: 100}, rank: 1})
	r.share(f, 100)
	for _, batch := range []uint64{1, 3} {
		r.noteEndsBefore(summary.Place{Batch: batch})
		log.Append(stream.NewEntry(nil, nil))
	}
	for seq, want := range map[int64]bool{6: true, 7: false} {
		if _, gap, _ := f.Buffers.Start("cut", stream.Sequence{Seq: seq}, log.Next()); gap != want {
			t.Errorf("after seq %d, gap is %v", seq, gap)
		}
	}
	for last, want := range map[stream.Pos]bool{1: true, 2: false} {
		if step, _ := f.Buffers.Merge(last+1, log.Next(), []string{"cut"}).Next(); step.Gap != want {
			t.Errorf("after another session's entry at %d, gap is %v", last, step.Gap)
		}
	}
}
