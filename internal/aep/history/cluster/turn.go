package cluster

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

const (
	// minChangeBytes is the least size that a save of changes counts as, because even a tiny one
	// costs Load a request.
	minChangeBytes = 1 << 10
	// minOutweighBytes keeps a small checkpoint from being renewed at every save.
	minOutweighBytes = 64 << 10
	deletionBeats    = 30  // heartbeats from a whole save to one for a deletion
	maxBackOffBeats  = 128 // bounds the wait after a failed save, in heartbeats
	maxHeads         = 8
	// A chain is replaced by a new full save after 1/ageShare of the stream's age limit, or
	// later if the full saves would then take more than 1/copiesShare of the stream.
	ageShare    = 8
	copiesShare = 16
	// A stopping node renews it after 1/stopAgeShare, so a rolling restart costs one whole save.
	stopAgeShare = 64
	// maxReloads bounds the resets of a node that can never use the others' chains.
	maxReloads = 3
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
	reloads int  // answers of LoadAgain since the last start from a chain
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
	began     uint64    // the number of the first message
	earliest  uint64    // that of the first durable group; 1 after a start from a chain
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
type tally struct{ durable, expiring int64 }

// head is the first message of a chain.
type head struct {
	messageID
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

// Overtaken reports whether the stream has dropped an event, and has no chain.
func (l *Log) Overtaken() bool {
	t := &l.turns
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.earliest != 0 && max(t.earliest, t.latest.Head) < t.first
}

func (t *turns) decideLocked(nodes *Nodes, beat time.Duration) history.Turn {
	leaving := nodes.leaving.Load()
	if t.identity == nil {
		return history.SaveNothing
	}
	if !leaving && t.knowsLessLocked(nodes) {
		t.reloads++
		return history.LoadAgain
	}
	if !leaving && time.Now().Before(t.retryAt) {
		return history.SaveNothing
	}
	savers := nodes.savers()
	due := t.dueLocked(beat, leaving) || t.isUnusableLocked(savers)
	if t.own.next.Head != 0 && t.own.next.Head == t.latest.Head {
		return t.continueLocked(due, leaving)
	}

	// A stopping node cannot wait for its turn: the others may be dead, and its state the last copy.
	unsaved := t.latest.Head == 0 && t.lastEvent > 0
	if leaving && !t.partial && (due || unsaved) {
		return history.SaveWhole
	}

	// The writer of the latest chain stays, so that a node that joins costs no whole save.
	ahead, writerLives := t.placeLocked(nodes.id, savers)
	rank := ahead
	if writerLives {
		rank++
	}
	if t.latest.Writer == writerID(nodes.id) {
		rank = 0
	}
	if t.isUrgentLocked(ahead, savers, beat) {
		return history.SaveWhole
	}
	due = due || (!writerLives && t.lastEvent > t.latest.Number)
	patience := silentBeats * beat
	if !due || (leaving && rank > 0) || t.now.Sub(t.underWay) < patience {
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

// continueLocked is the turn of the latest chain's writer.
func (t *turns) continueLocked(due, leaving bool) history.Turn {
	if due || t.saving || t.own.changes > max(t.latest.WholeBytes, minOutweighBytes) {
		return history.SaveWhole
	}
	// If the cluster stays down for long, all messages before the chain's first one expire.
	// Unless the checkpoint covers the log up to that message, a start could then not tell
	// whether a deletion was among them. So a stopping node saves once more.
	if leaving && t.latest.Number+1 < t.latest.Head {
		return history.SaveNow
	}
	return history.SaveChanges
}

// placeLocked returns how many savers, apart from the writer, take over before this node.
func (t *turns) placeLocked(self string, savers []presence) (ahead int, writerLives bool) {
	for _, p := range savers {
		knowsMore := t.partial && !p.Partial
		winsTie := p.Partial == t.partial && p.ID < self
		if writerID(p.ID) == t.latest.Writer {
			writerLives = true
		} else if knowsMore || winsTie {
			ahead++
		}
	}
	return ahead, writerLives
}

// isUrgentLocked reports whether this node must save a checkpoint now, without waiting for the
// node that normally does. A killed node counts as live for seconds, in which a burst of events
// can push its checkpoint out of the stream. So the next two nodes in line watch the bytes: the
// first saves when only a third of the stream's size is left before that happens, the second at
// a sixth. If all nodes did, their saves would be a burst too (R2610).
func (t *turns) isUrgentLocked(ahead int, savers []presence, beat time.Duration) bool {
	if t.maxBytes <= 0 || t.earliest == 0 || ahead > 1 || t.now.Sub(t.underWay) < beat {
		return false
	}
	if t.partial && slices.ContainsFunc(savers, func(p presence) bool { return !p.Partial }) {
		return false
	}
	return t.maxBytes-t.sinceHeadLocked() < t.maxBytes/3>>ahead
}

// knowsLessLocked reports whether the latest stored checkpoint includes events that the stream
// had dropped before this node started. The node must then load it. Otherwise it would one day
// replace that checkpoint with its own, less complete state (R2612).
func (t *turns) knowsLessLocked(nodes *Nodes) bool {
	usable := t.latest.Head != 0 && t.latest.Head >= t.first && t.latest.Head != t.unusable
	if !t.partial || !usable || t.reloads >= maxReloads {
		return false
	}
	earliest := nodes.offerOf(t.latest.Writer).Earliest
	return earliest != 0 && earliest < t.began
}

// isUnusableLocked reports whether a node could not start from the latest chain.
func (t *turns) isUnusableLocked(savers []presence) bool {
	if t.latest.Head == 0 {
		return false
	}
	return t.unusable == t.latest.Head || slices.ContainsFunc(savers, func(p presence) bool { return p.Unusable == t.latest.Head })
}

// dueLocked reports whether the latest chain must be renewed.
func (t *turns) dueLocked(beat time.Duration, leaving bool) bool {
	if t.latest.Head == 0 {
		return false
	}
	age := t.now.Sub(t.latestHead.stored)
	afterDeletion := deletionBeats * beat
	if t.maxBytes > 0 { // once more for each percent of the stream that a whole save takes
		afterDeletion *= time.Duration(1 + 100*t.latest.WholeBytes/t.maxBytes)
	}
	return t.latest.Head < t.first ||
		(t.maxBytes > 0 && t.sinceHeadLocked() > t.maxBytes/2) ||
		(t.maxAge > 0 && age > t.renewalAgeLocked(leaving)) ||
		(t.latest.Deleted && age > afterDeletion)
}

// renewalAgeLocked returns the age at which a checkpoint's chain is replaced by a new full
// save. A chain is lost when its first message expires. So the stream's age limit minus this
// age is the longest that the cluster can be down and still find its checkpoint (R2611).
// A large checkpoint is renewed later, so that its copies do not fill the stream, but at two
// thirds of the limit at the latest.
func (t *turns) renewalAgeLocked(leaving bool) time.Duration {
	if leaving {
		return t.maxAge / stopAgeShare
	}
	var part float64
	if t.maxBytes > 0 {
		part = copiesShare * float64(t.latest.WholeBytes) / float64(t.maxBytes)
	}
	return time.Duration(min(max(part, 1.0/ageShare), 2.0/3) * float64(t.maxAge))
}

// sinceHeadLocked estimates how many bytes the stream holds from the first message of the
// latest checkpoint's chain on. Without a chain, it counts all that this node has read.
func (t *turns) sinceHeadLocked() int64 {
	before := t.latestHead.before
	return t.total.durable - before.durable + min(t.total.expiring-before.expiring, t.recent[0]+t.recent[1])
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
	} else {
		t.earliest, t.reloads = 1, 0
	}
}

// caughtUp takes the state of the stream, which Follow has read to its end.
func (t *turns) caughtUp(info *jetstream.StreamInfo) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.identity = new(identify(info))
	t.first = info.State.FirstSeq
	t.maxBytes = info.Config.MaxBytes
	t.maxAge = info.Config.MaxAge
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
	t.began = cmp.Or(t.began, m.number)
	if t.now.Sub(t.period) > transientAge {
		t.period, t.recent = t.now, [2]int64{0, t.recent[0]}
	}
	if p.Head == m.number {
		t.heads = append(t.heads[max(0, len(t.heads)+1-maxHeads):], head{m.messageID, t.total})
	}
	size := int64(len(m.data)) + storedOverhead
	if expires(kind) {
		t.total.expiring += size
		t.recent[0] += size
	} else {
		t.total.durable += size
	}
	switch {
	case kind == kindDurable:
		t.earliest = cmp.Or(t.earliest, m.number)
		t.lastEvent = m.number
	case p.Last:
		t.adoptLocked(p.link)
	case p.Head > t.latest.Head:
		t.underWay = t.now
	}
}

// adoptLocked takes the end of a save.
func (t *turns) adoptLocked(k link) {
	if k.Head < t.latest.Head || (k.Head == t.latest.Head && k.Number < t.latest.Number) {
		return
	}
	h, ok := t.headLocked(k.Head)
	if !ok {
		h = head{messageID{k.Head, t.now.Add(-k.Age)}, tally{t.total.durable - k.SinceBytes, t.total.expiring}}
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
		return t.total.durable - h.before.durable
	}
	return 0
}

// offer returns what this node's heartbeat says about checkpoints.
func (t *turns) offer() offer {
	t.mu.Lock()
	defer t.mu.Unlock()
	return offer{Saves: t.asked && t.identity != nil, Partial: t.partial, Unusable: t.unusable, Earliest: t.earliest}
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
		t.own = c
		t.saving = false
		t.backOff = 0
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
