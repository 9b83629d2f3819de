package crowd

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// trimNotice is more than a cache takes to notice a trim that no append has caused.
const trimNotice = 20 * time.Millisecond

var seeds = testrelay.SeedFlag("crowd.seed")

// Covers R830, R832 and R833.
func TestCrowdsGetWhatANaiveFilterSelects(t *testing.T) {
	t.Parallel()
	for relays := 1; relays <= slow.Size(1, 2); relays++ {
		t.Run(fmt.Sprint("relays=", relays), func(t *testing.T) { runModel(t, newFile(t, slow.Size[int64](1<<20, 2<<20)), relays) })
	}
}

// Covers R830, R832 and R833.
func TestClusterCrowdsGetWhatANaiveFilterSelects(t *testing.T) {
	t.Parallel()
	runModel(t, newStream(t), 2)
}

// model is some relays on one history, their readers, and all that they have acknowledged.
type model struct {
	t       *testing.T
	rnd     *rand.Rand
	storage storage
	nodes   nodes
	readers []*reader

	windowEvents int
	log          []record
	steps        []string       // those taken so far
	counts       map[string]int // of the events, gaps and blocks that readers have met
}

// action is a kind of step.
type action struct {
	name  string
	times int // in each half of a round
	do    func()
}

func runModel(t *testing.T, s storage, relays int) {
	m := &model{t: t, rnd: seeds.Rand(t), storage: s, nodes: make(nodes, relays), counts: map[string]int{}}
	m.windowEvents = 512 << m.rnd.IntN(slow.Size(2, 4))
	for i := range m.nodes {
		m.start(i)
	}
	for range slow.Size(40, 300) {
		m.readers = append(m.readers, newReader(m.rnd, m.nodes[0].Store.Head().String()))
	}
	m.readers[0].grant, m.readers[0].filter = grants[0], everything // whatever goes wrong concerns it
	defer func() {
		t.Logf("%d records, a window of %d; checked %v", len(m.log), m.windowEvents, m.counts)
		if t.Failed() {
			t.Log("steps: ", strings.Join(m.steps, ", "))
		}
	}()
	for range slow.Size(1, 5) {
		m.round()
	}
	if m.counts["events"] == 0 || m.counts["restored"] == 0 {
		t.Error("the readers have met too little")
	}
}

// round takes a backup halfway, and ends with its restore. Damage comes only after the backup,
// which would refuse it.
func (m *model) round() {
	actions := []action{
		{"publish", slow.Size(4, 8), m.publish},
		{"leave", 3, func() { m.some((*reader).leave) }},
		{"rewind", 3, func() { m.some(m.rewind) }},
		{"return", 8, m.comeBack},
		{"stall", 4, func() { m.some(m.throttle) }},
		{"delete", 3, func() { m.delete(pick(m.rnd, fleets), someSession(m.rnd)) }},
		{"trim", slow.Size(1, 2), func() { m.storage.trim(m) }},
		{"restart", 1, m.restart},
		{"catch up", 3, m.catchUp},
	}
	m.step("publish", m.publish)
	m.shuffle(actions)
	restore := m.storage.backUp(m)
	saved := slices.Clone(m.log)
	m.shuffle(append(actions, action{"damage", 2, func() { m.storage.damage(m) }}))
	m.changeUnderCache()
	m.step("restore", func() {
		m.nodes.sync()
		restore()
		m.noteRestore(saved)
	})
	m.step("publish", m.publish)
	m.step("read again", m.readAgain)
}

// changeUnderCache deletes and trims what the first node has just cached, and leaves its cache
// full. Random steps seldom do so.
func (m *model) changeUnderCache() {
	m.step("restart with a large cache", func() {
		m.nodes[0].stop()
		m.startWith(0, history.DefaultCacheBytes)
	})
	m.step("read again", m.readAgain)
	m.step("delete", func() { m.delete(pick(m.rnd, fleets), "s0") })
	m.step("read again", m.readAgain)
	m.step("trim", func() { m.storage.trim(m) })
	m.step("read again", m.readAgain)
}

// readAgain lets enough readers read the whole log on the first node for it to be cached.
func (m *model) readAgain() {
	for _, r := range m.readers[:10] {
		r.leave()
		r.saved = []place{atStart}
	}
	m.connect(m.nodes[0])
	m.catchUp()
}

func (m *model) shuffle(actions []action) {
	var all []action
	for _, a := range actions {
		all = append(all, slices.Repeat([]action{a}, a.times)...)
	}
	for _, i := range m.rnd.Perm(len(all)) {
		m.step(all[i].name, all[i].do)
	}
}

// step gives the relays only a few short turns, so that the next step meets readers halfway.
func (m *model) step(name string, do func()) {
	m.steps = append(m.steps, fmt.Sprint(len(m.steps)+1, " ", name))
	do()
	for range m.rnd.IntN(6) {
		m.nodes.turn(1 + m.rnd.IntN(20))
	}
	m.check()
}

// check reads all connections.
func (m *model) check() {
	m.noteTrims()
	for _, r := range m.readers {
		if r.conn == nil {
			continue
		}
		if err := r.read(m.log, m.counts); err != nil {
			m.t.Fatalf("%v: %v", r, err)
		}
	}
}

// noteTrims marks what the storage no longer has. The live window may go on serving it.
func (m *model) noteTrims() {
	held := m.storage.held()
	isNews := false
	later := 0 // events that have surely entered the window
	for i := range slices.Backward(m.log) {
		rec := &m.log[i]
		if rec.batch == 0 {
			continue
		}
		if !held(rec.batch) {
			isNews = isNews || !rec.lost
			rec.lost = true
			if later > m.windowEvents {
				m.noteGone(rec)
			}
		}
		if rec.fleet != "" && !rec.lost && !rec.deleted && m.allHave(rec.batch) {
			later++
		}
	}
	if isNews {
		time.Sleep(trimNotice)
	}
}

func (m *model) allHave(batch uint64) bool {
	return !slices.ContainsFunc(m.nodes, func(n *node) bool { return n.Store.Head().Batch < batch })
}

func (m *model) noteGone(rec *record) { rec.goneAt = cmp.Or(rec.goneAt, len(m.steps)) }

// noteRestore sets the log back. What comes back stays excused, because a reader may have
// passed it meanwhile.
func (m *model) noteRestore(saved []record) {
	m.log = append(m.log, record{})
	for i := range m.log {
		rec := &m.log[i]
		if i < len(saved) {
			rec.goneAt = saved[i].goneAt
			continue
		}
		rec.lost, rec.anyFleet = true, true
		rec.batch = 0 // its number will be used again
		m.noteGone(rec)
	}
}

// start starts a node whose cache holds next to nothing, part of the log, or all of it.
func (m *model) start(i int) {
	m.startWith(i, pick(m.rnd, []int64{64 << 10, 1 << 20, 4 << 20, 64 << 20}))
}

func (m *model) startWith(i int, cacheBytes int64) {
	if old := m.nodes[i]; old != nil {
		m.counts["cached blocks"] += int(old.Journal.CacheStats().BlocksLoaded)
	}
	m.nodes[i] = startNode(m.t, m.storage.open(), sizes{m.windowEvents, cacheBytes})
}

// restart replaces a node. Its readers move to another, if there is one.
func (m *model) restart() {
	i := m.rnd.IntN(len(m.nodes))
	m.nodes[i].stop()
	m.check()
	m.start(i)
	m.connect(m.nodes[(i+1)%len(m.nodes)])
}

func (m *model) publish() {
	for range 1 + m.rnd.IntN(12) {
		m.post(pick(m.rnd, fleets), 1+m.rnd.IntN(1<<m.rnd.IntN(10)))
	}
}

func (m *model) post(fleet string, count int) {
	first := len(m.log)
	var texts []string
	for i := range count {
		rec := newRecord(m.rnd, fleet, first+i)
		m.log = append(m.log, rec)
		texts = append(texts, rec.JSON())
	}
	end := history.ParseCursor(m.nodes.post(pick(m.rnd, m.nodes), fleet, texts))
	for i := range count {
		m.log[first+i].batch = end.Batch
	}
}

// recentBatch picks the batch of one of the last few thousand events.
func (m *model) recentBatch() uint64 {
	for {
		if rec := pick(m.rnd, m.log[max(len(m.log)-5000, 0):]); rec.batch != 0 && rec.fleet != "" {
			return rec.batch
		}
	}
}

func (m *model) delete(fleet, session string) {
	n := pick(m.rnd, m.nodes)
	m.post(fleet, 1) // a node refuses to delete in a fleet that it has never seen
	m.nodes.sync()
	m.nodes.request(n, fmt.Sprintf("DELETE /sessions?session=%s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", session, fleet))
	m.nodes.sync()
	for i := range m.log {
		if rec := &m.log[i]; rec.fleet == fleet && rec.Session == session {
			rec.deleted = true
			m.noteGone(rec)
		}
	}
	m.log = append(m.log, record{batch: n.Store.Head().Batch, anyFleet: true})
}

// some calls f for a third of the readers, two thirds, or all.
func (m *model) some(f func(*reader)) {
	thirds := 1 + m.rnd.IntN(3)
	for _, r := range m.readers {
		if m.rnd.IntN(3) < thirds {
			f(r)
		}
	}
}

// rewind makes a reader leave and forget its latest cursors, so that it will read what the
// relay has cached since.
func (m *model) rewind(r *reader) {
	r.leave()
	r.saved = r.saved[:max(len(r.saved)-m.rnd.IntN(4), 1)]
	switch m.rnd.IntN(12) {
	case 0:
		r.saved = []place{atStart}
	case 1:
		r.saved = []place{{cursor: history.Since(time.Unix(1, 0)).String()}}
	}
}

// throttle makes a reader's socket stall after some more bytes.
func (m *model) throttle(r *reader) {
	room := m.rnd.IntN(1 << m.rnd.IntN(18))
	if r.conn != nil {
		r.conn.Room(room)
	}
}

func (m *model) comeBack() {
	m.connect(pick(m.rnd, m.nodes))
	m.some(m.throttle)
}

// connect lets all readers that are away subscribe within one turn of a node.
func (m *model) connect(n *node) {
	m.nodes.await("a node to be ready", func() bool { return !n.Store.Restoring() })
	requests := make([][]byte, len(m.readers))
	for i, r := range m.readers {
		if r.conn == nil {
			requests[i] = r.connect(n, len(m.steps))
		}
	}
	for i, r := range m.readers {
		if requests[i] != nil && !r.conn.Gone() {
			r.conn.OnData(requests[i])
		}
	}
}

// catchUp waits until every reader has received all the records that it should.
func (m *model) catchUp() {
	target := pick(m.rnd, m.nodes)
	m.nodes.sync()
	for began := time.Now(); ; m.nodes.turn(0) {
		m.connect(target)
		for _, r := range m.readers {
			r.conn.Room(simloop.Unlimited)
		}
		for _, n := range m.nodes {
			m.nodes.await("the readers to catch up", n.allLive)
		}
		m.check()
		i := slices.IndexFunc(m.readers, func(r *reader) bool { return r.conn == nil || r.missing(m.log) != nil })
		if i < 0 {
			return
		}
		if r := m.readers[i]; time.Since(began) > patience {
			m.t.Fatalf("%v does not catch up: %v", r, r.missing(m.log))
		}
	}
}
