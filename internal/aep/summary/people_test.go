package summary

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// writeFor writes an event of a person, who may be "", that is so old.
func (r tableRig) writeFor(person, session, typ string, age time.Duration) {
	members := ""
	if person != "" {
		members = fmt.Sprintf(`,"sluiceperson":%q`, person)
	}
	seq := int(r.HighestSeq(session)) + 1
	ev := scanned(r.t, inSession(session, eventText(seq, typ, members)))
	r.Add(Write{Event: ev, Pos: stream.Pos(r.set.serial.Add(1)), Millis: time.Now().Add(-age).UnixMilli()})
}

// writeMany begins the sessions PERSON-0 and so on.
func (r tableRig) writeMany(person, typ string, n int, age time.Duration) {
	for i := range n {
		r.writeFor(person, fmt.Sprint(person, "-", i), typ, age)
	}
}

func (r tableRig) wantRows(want map[string]int) {
	r.t.Helper()
	got := map[string]int{}
	for _, name := range r.RowNames() {
		person, _, _ := strings.Cut(name, "-")
		got[person]++
	}
	withRow := 0
	for _, m := range r.byName {
		if m.hasRow {
			withRow++
		}
	}
	if !maps.Equal(got, want) || withRow != len(r.RowNames()) {
		r.t.Errorf("rows %v, want %v; %d summaries have one", got, want, withRow)
	}
}

// Covers R1860.
func TestPeopleShareTheRows(t *testing.T) {
	t.Parallel()
	for typ, room := range map[string]int{"attention.requested": maxRows, "session.started": maxRows, "session.ended": maxEndedRows} {
		r := newTableRig(t)
		r.set.SetHistoryBytes(1 << 30)
		r.writeMany("dora", typ, 50, 2*silentRowFor)
		r.writeMany("alice", typ, 1, 0)
		r.writeMany("", typ, room*6/10, 0)
		r.writeMany("bob", typ, room+1, 0)
		r.SetClaimed("bob-0", true)
		if typ == "attention.requested" { // dora's source is heard
			r.wantRows(map[string]int{"dora": 50, "alice": 1, "": room/2 - 26, "bob": room/2 - 25})
		} else {
			r.wantRows(map[string]int{"alice": 1, "": room/2 - 1, "bob": room / 2})
		}
		if _, ok := r.Row("bob-0"); ok != (typ != "session.ended") {
			t.Errorf("%s: the claimed session has a row: %t", typ, ok)
		}
	}
}

// Covers R1101.
func TestReleasedOldSessionHidesNoRow(t *testing.T) {
	r := newTableRig(t)
	r.writeFor("bob", "old", "session.started", 2*silentRowFor)
	r.SetClaimed("old", true)
	r.writeMany("bob", "session.started", 2, 0)
	r.SetClaimed("old", false)
	r.wantRows(map[string]int{"bob": 2})
}

// Covers R1861.
func TestPersonWithMostLosesSummaries(t *testing.T) {
	t.Parallel()
	r := newTableRig(t)
	r.writeMany("alice", "session.ended", 500, 0)
	for i := range 20_000 {
		r.SetClaimed(fmt.Sprint("bob-", i), true)
	}
	r.writeMany("bob", "attention.requested", 20_000, 0)
	if r.byName["alice-0"] == nil || r.byName["bob-0"] != nil {
		t.Error("want all of alice's summaries, and not bob's first")
	}
}

// Covers R1861.
func TestAmongModestPeopleAQuestionGoesLast(t *testing.T) {
	t.Parallel()
	r := newTableRig(t)
	r.writeMany("alice", "attention.requested", 10, 0)
	for i := range 2 * MaxPeople {
		r.writeMany(fmt.Sprint("p", i), "session.ended", 1, 0)
	}
	if r.byName["alice-0"] == nil || r.byName["p0-0"] != nil || len(r.people) > MaxPeople+1 {
		t.Errorf("want alice's questions, and not the oldest ended session, among %d people", len(r.people))
	}
}

func TestPeopleFollowTheirSummaries(t *testing.T) {
	r, random := newTableRig(t), rand.New(rand.NewPCG(1, 2))
	types := []string{"session.started", "attention.requested", "session.ended"}
	for range 5000 {
		switch name := fmt.Sprint(random.IntN(900)); random.IntN(8) {
		case 0:
			r.Delete(name, Place{})
		case 1:
			r.SetClaimed(name, random.IntN(2) == 0)
		default:
			r.writeFor([]string{"", "a", "b", "c", "d", "e"}[random.IntN(6)], name, types[random.IntN(3)], 0)
		}
		for i := 1; i < len(r.people); i++ {
			if r.people.Less(i, (i-1)/2) {
				t.Fatal("the people are out of order")
			}
		}
	}
	for _, name := range slices.Collect(maps.Keys(r.byName)) {
		if m := r.byName[name]; m.holder.name != m.person {
			t.Errorf("%q has a session of %q", m.holder.name, m.person)
		}
		r.Delete(name, Place{})
	}
	if len(r.people) != 0 || len(r.byPerson) != 0 || r.bytes != 0 {
		t.Errorf("%d people and %d bytes are left", len(r.people), r.bytes)
	}
}

// Covers R1862.
func TestLevelCutsTheLargest(t *testing.T) {
	hs := Holdings{"fixed": {100, 90}, "large": {60, 0}, "small": {10, 0}}
	for excess, want := range map[int64]int64{1: 99, 10: 90, 11: 59, 60: 10, 62: 9, 1000: 0} {
		if got := hs.Level(excess); got != want {
			t.Errorf("the level for %d is %d, want %d", excess, got, want)
		}
	}
}
