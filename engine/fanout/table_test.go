package fanout_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// tableRig has a Table, and a map of the same entries. An entry's session is its only key.
type tableRig struct {
	*simloop.Engine
	t     *testing.T
	table fanout.Table
	model map[string]*stream.Entry
	seq   int64
}

// newTableRig puts row i into the session i modulo sessions.
func newTableRig(t *testing.T, rows, sessions int) *tableRig {
	r := &tableRig{Engine: simloop.New(simloop.Config{}), t: t, model: map[string]*stream.Entry{}}
	for i := range rows {
		r.put(i, i%sessions)
	}
	return r
}

func (r *tableRig) put(row, session int) {
	r.seq++
	ev := event(fmt.Sprint("s", session), r.seq)
	ev.Name = fmt.Sprint("k", row)
	old, e := r.model[ev.Name], ev.Entry()
	e.Sequenced = false
	r.model[ev.Name] = e
	r.table.Put(ev.Name, e, old != nil && old.Session == e.Session)
}

func (r *tableRig) tested() int64 { return r.Sets[0].Stats().Tested }

// start begins a mirror. check lets it finish, and compares its rows with those that the
// model had at the start.
func (r *tableRig) start(filter string) (check func()) {
	selector := subscription(r.t, "", filter).Selector
	want := map[string]int64{}
	for name, e := range r.model {
		if selector.Match(e.Event) {
			want[name] = e.Seq
		}
	}
	c := r.Connect("c", 0, simloop.Unlimited, false)
	c.Member.StartMirror(&fanout.Mirror{
		Selector: selector, Next: r.Log.Next(),
		Begin: []byte("[begin]"), Snapshot: []*fanout.Snapshot{r.table.Snapshot()}, End: []byte("[end]"),
	})
	return func() {
		r.t.Helper()
		settle(r.t, r.Engine)
		frames, _, err := c.Frames()
		got := map[string]int64{}
		for _, f := range frames {
			if name, session, at, _, _ := f.Event(); session != "" {
				got[name] = at.Seq
			}
		}
		if err != nil || len(frames) != len(want)+2 || !maps.Equal(got, want) {
			r.t.Fatalf("%s: %d frames (%v) with %.200s, want %.200s", filter, len(frames), err, fmt.Sprint(got), fmt.Sprint(want))
		}
	}
}

// The table grows and shrinks across the end of a block.
func TestSnapshotsOfAChangingTableMatchAModel(t *testing.T) {
	const rows, sessions = 2 * stream.BlockEntries, 5
	random := rand.New(rand.NewPCG(1, 0))
	r := newTableRig(t, rows, sessions)
	for step := range 40 {
		checks := []func(){r.start("session:s0|s1|s2|s3")} // several pages
		for session := range sessions {
			checks = append(checks, r.start(fmt.Sprint("session:s", session)))
		}
		switch row := random.IntN(rows); random.IntN(4) {
		case 0:
			r.put(row, row%sessions)
		case 1:
			r.put(row, random.IntN(sessions))
		case 2:
			r.put(rows+step, 0)
		default:
			r.table.Delete(fmt.Sprint("k", row))
			delete(r.model, fmt.Sprint("k", row))
		}
		for _, check := range checks {
			check()
		}
	}
}

func TestPostingsLastUntilTheirBlocksKeysChange(t *testing.T) {
	const rows, readers = 8 * stream.BlockEntries, 20
	r := newTableRig(t, rows, rows)
	f := func(when string, scanned int64) {
		t.Helper()
		before := r.tested()
		for i := range readers {
			r.start(fmt.Sprint("session:s", i))()
		}
		if n := r.tested() - before; n < scanned || n > 3*scanned+readers {
			t.Errorf("%s: %d tests, want up to three scans of %d rows, and one test for each reader", when, n, scanned)
		}
	}
	f("at first", rows)
	for i := range rows {
		r.put(i, i)
	}
	f("with the same keys", 0)
	r.put(1000, rows)
	f("with one new key", stream.BlockEntries)
	r.table.DropPostings()
	f("without postings", rows)
}

// Covers R3222 and FANOUT-2. A filter of severities has no keys.
func TestSnapshotWithoutKeysIsScannedInSteps(t *testing.T) {
	const rows = 16 * stream.BlockEntries
	r := newTableRig(t, rows, rows)
	reader := r.Connect("reader", 0, simloop.Unlimited, false)
	reader.Member.Subscribe(subscription(t, "a", "session:live"), fanout.Plan{}, nil)
	settle(t, r.Engine)
	check := r.start("sev:error")
	for turn := range 6 {
		if turn == 2 {
			r.Append(event("live", 0))
		}
		r.Loops[0].Turn(2)
	}
	if n := r.tested(); n == 0 || n >= rows || reader.Socket.Written == 0 {
		t.Errorf("%d of %d rows are tested, and another reader has got %d bytes", n, rows, reader.Socket.Written)
	}
	check()
}

// Covers R3222 and FANOUT-2.
func TestCandidatesThatFailUseUpATurn(t *testing.T) {
	const readers, events = 300, 50
	e := simloop.New(simloop.Config{})
	for i := range readers {
		c := e.Connect("c", 0, simloop.Unlimited, false)
		c.Member.Subscribe(subscription(t, "a", fmt.Sprint("sev:error&session:s|t", i)), fanout.Plan{}, nil)
	}
	settle(t, e)
	for seq := range int64(events) {
		e.Append(event("s", seq))
	}
	e.Loops[0].Turn(10)
	if n := e.Sets[0].Stats().Candidates; n == 0 || n > 10*readers {
		t.Errorf("a turn of 10 steps has tested %d candidates", n)
	}
}
