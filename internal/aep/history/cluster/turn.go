package cluster

import (
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

const (
	// minChangeBytes is the least that a save of changes weighs: it costs Load a request.
	minChangeBytes = 1 << 10
	// minOutweighBytes keeps a small checkpoint from being renewed at every save.
	minOutweighBytes = 64 << 10
	deletionBeats    = 30 // heartbeats from a whole save to one for a deletion
	maxBackOffBeats  = 128
	maxHeads         = 8
	// storedOverhead is about what the stream counts for a message beside its data.
	storedOverhead = 192
)

// turns decides when this node saves a checkpoint (R1622, R1623). Follow keeps it
// current. Any goroutine.
type turns struct {
	mu sync.Mutex
	// Guarded by mu.
	view
	epoch   uint64 // counts the starts of Follow
	loaded  uint64 // the head of the chain that Load found last
	backOff int    // heartbeats
	retryAt time.Time
	asked   bool // the Journal calls Turn
}

// view is what one call of Follow has learned.
type view struct {
	// As of the last time that Follow caught up; identity is nil before the first.
	identity *identity
	first    uint64
	maxBytes int64
	maxAge   time.Duration

	now       time.Time // of the last message, by the stream's clock
	lastEvent uint64    // the number of the last durable group
	total     tally
	recent    [2]int64  // bytes with a lifetime, in this period of TransientAge and the one before
	period    time.Time // when this one began
	heads     []head    // of the last chains that were begun
	underWay  time.Time // when a message of an unfinished save was last stored

	latest     link // ends the last save of the chain with the highest head
	latestHead head
	unusable   uint64 // the head of a chain that this node could not start from
	partial    bool   // it has started from the oldest batch of a trimmed stream

	dueSince time.Time // when Turn first found that another node should save
	own      chain
	saving   bool // a save has begun and not ended
}

// tally counts stored bytes.
type tally struct{ lasting, expiring int64 }

// head is the first message of a chain.
type head struct {
	mark
	before tally
}

// Turn says what this node should save.
func (l *Log) Turn() history.Turn {
	t := &l.turns
	t.mu.Lock()
	defer t.mu.Unlock()
	t.asked = true
	turn := t.decideLocked(l.nodes, l.cfg.Heartbeat)
	if turn == history.SaveNothing {
		t.own = chain{}
	}
	return turn
}

func (t *turns) decideLocked(nodes *Nodes, beat time.Duration) history.Turn {
	if t.identity == nil || time.Now().Before(t.retryAt) {
		return history.SaveNothing
	}
	savers := nodes.savers()
	due := t.dueLocked(beat) || t.latest.Head != 0 && (t.unusable == t.latest.Head ||
		slices.ContainsFunc(savers, func(p presence) bool { return p.Unusable == t.latest.Head }))
	if t.own.next.Head != 0 && t.own.next.Head == t.latest.Head {
		if due || t.saving || t.own.changes > max(t.latest.WholeBytes, minOutweighBytes) {
			return history.SaveWhole
		}
		return history.SaveChanges
	}

	// A stopping node cannot wait for its turn: the others may be dead, and its state the last copy.
	unsaved := t.latest.Head == 0 && t.lastEvent > 0
	if nodes.leaving.Load() && !t.partial && (due || unsaved) {
		return history.SaveWhole
	}

	// The writer of the latest chain stays, so that a node that joins costs no whole save.
	rank, writerLives := 0, false
	for _, p := range savers {
		if writerID(p.ID) == t.latest.Writer {
			writerLives = true
			rank++
		} else if p.Partial == t.partial && p.ID < nodes.id || t.partial && !p.Partial {
			rank++
		}
	}
	if t.latest.Writer == writerID(nodes.id) {
		rank = 0
	}
	due = due || !writerLives && t.lastEvent > t.latest.Number
	patience := silentBeats * beat
	if !due || nodes.leaving.Load() && rank > 0 || t.now.Sub(t.underWay) < patience {
		t.dueSince = time.Time{}
		return history.SaveNothing
	}
	if t.dueSince.IsZero() {
		t.dueSince = t.now
	}
	if t.now.Sub(t.dueSince) < time.Duration(rank)*patience {
		return history.SaveNothing
	}
	return history.SaveWhole
}

// dueLocked reports whether the latest chain must be renewed.
func (t *turns) dueLocked(beat time.Duration) bool {
	if t.latest.Head == 0 {
		return false
	}
	age, before := t.now.Sub(t.latestHead.stored), t.latestHead.before
	since := t.total.lasting - before.lasting + min(t.total.expiring-before.expiring, t.recent[0]+t.recent[1])
	afterDeletion := deletionBeats * beat
	if t.maxBytes > 0 { // once more for each percent of the stream that a whole save takes
		afterDeletion *= time.Duration(1 + 100*t.latest.WholeBytes/t.maxBytes)
	}
	return t.latest.Head < t.first ||
		t.maxBytes > 0 && since > t.maxBytes/2 ||
		t.maxAge > 0 && age > t.maxAge/3*2 ||
		t.latest.Deleted && age > afterDeletion
}

// load notes the head of the chain that Load has found, or 0.
func (t *turns) load(head uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.loaded = head
}

// restart begins a call of Follow.
func (t *turns) restart(from uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.epoch++
	t.view = view{partial: from == 0}
	if from <= 1 {
		t.unusable = t.loaded
	}
}

// caughtUp takes the state of the stream, which Follow has read to its end.
func (t *turns) caughtUp(info *jetstream.StreamInfo) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.identity = new(identify(info))
	t.first, t.maxBytes, t.maxAge = info.State.FirstSeq, info.Config.MaxBytes, info.Config.MaxAge
}

// observe takes each message in the stream's order.
func (t *turns) observe(m message, kind string, transientAge time.Duration) {
	var p piece
	if kind == kindCheckpoint {
		p, _ = openPiece(m) // a damaged one only takes room
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.now = m.stored
	if t.now.Sub(t.period) > transientAge {
		t.period, t.recent = t.now, [2]int64{0, t.recent[0]}
	}
	if p.Head == m.number {
		t.heads = append(t.heads[max(0, len(t.heads)+1-maxHeads):], head{m.mark, t.total})
	}
	size := int64(len(m.data)) + storedOverhead
	if expires(kind) {
		t.total.expiring += size
		t.recent[0] += size
	} else {
		t.total.lasting += size
	}
	switch {
	case kind == kindDurable:
		t.lastEvent = m.number
	case p.Last:
		t.adoptLocked(p.link)
	case p.Head > t.latest.Head:
		t.underWay = t.now
	}
}

// adoptLocked takes the end of a save.
func (t *turns) adoptLocked(k link) {
	if k.Head < t.latest.Head || k.Head == t.latest.Head && k.Number < t.latest.Number {
		return
	}
	h, ok := t.headLocked(k.Head)
	if !ok {
		h = head{mark{k.Head, t.now.Add(-k.Age)}, tally{t.total.lasting - k.SinceBytes, t.total.expiring}}
	}
	t.latest, t.latestHead = k, h
	t.underWay, t.dueSince = time.Time{}, time.Time{}
}

func (t *turns) headLocked(number uint64) (head, bool) {
	if i := slices.IndexFunc(t.heads, func(h head) bool { return h.number == number }); i >= 0 {
		return t.heads[i], true
	}
	return t.latestHead, number != 0 && t.latestHead.number == number
}

// bytesSince returns the value of link.SinceBytes, or 0 if Follow has not read the head.
func (t *turns) bytesSince(number uint64) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h, ok := t.headLocked(number); ok {
		return t.total.lasting - h.before.lasting
	}
	return 0
}

// offer returns what this node's heartbeat says about checkpoints.
func (t *turns) offer() offer {
	t.mu.Lock()
	defer t.mu.Unlock()
	return offer{Saves: t.asked && t.identity != nil, Partial: t.partial, Unusable: t.unusable}
}

// begin starts a save. It returns nil for changes that have nothing to build on.
func (t *turns) begin(whole bool) *draft {
	t.mu.Lock()
	defer t.mu.Unlock()
	abandoned := t.saving
	t.saving = true
	switch {
	case whole:
		return &draft{epoch: t.epoch}
	case abandoned, t.own.next.Head == 0:
		return nil
	}
	return &draft{epoch: t.epoch, base: t.own}
}

// continues reports whether a save that began in epoch describes this stream.
func (t *turns) continues(epoch uint64, stream identity) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return epoch == t.epoch && (t.identity == nil || *t.identity == stream)
}

// finish ends a save that is stored. Follow may not have read it yet.
func (t *turns) finish(epoch uint64, c chain) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if epoch == t.epoch {
		t.own, t.saving, t.backOff = c, false, 0
		t.adoptLocked(c.next)
	}
}

// fail ends a save that may not be stored, and backs off.
func (t *turns) fail(beat time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.own, t.saving = chain{}, false
	t.backOff = min(max(2*t.backOff, 1), maxBackOffBeats)
	t.retryAt = time.Now().Add(time.Duration(t.backOff) * beat)
}
