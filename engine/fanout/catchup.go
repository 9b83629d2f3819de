package fanout

import (
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/engine/stream"
)

// catchUp serves the members that read by themselves, from a replay, a snapshot or the log,
// instead of receiving a group's batches. It decides whose turn it is. The reading itself is
// done by the Member (catchup_replay.go). Owned by the loop.
//
// Invariants:
//
//   - members holds exactly the members in CatchUp.
//   - A member is in ready at most once, and Member.queued is true while it is.
//   - A member is in waiting or released at most once, and Member.waiting is true while it is.
//   - A member is not removed from those queues when it ends. It is ignored when its turn comes.
type catchUp struct {
	// Immutable after construction.
	lp         *loop.Loop
	log        *stream.Log
	buffers    *session.Buffers // what a Plan replays by default
	lookWrites int              // Limits.LookWrites

	members  memberList[struct{}]
	ready    [distances]readyQueue // can write now
	waiting  []*Member             // need the matcher's cursor to move first
	released fifo[*Member]         // were waiting when it moved

	// See catchup_skip.go.
	toSkip    []*Member            // served before the current round over members continues
	skippedAt [skipShare]logOffset // how far the log was matched when the latest rounds began, newest first
	// stretches is shared by the self-paced members, until there is nothing left to skip.
	stretches map[stretchKey]stretch

	windows windows
	seeker  seeker
	entries []*stream.Entry // scratch of replays
}

func (cu *catchUp) init(lp *loop.Loop, log *stream.Log, buffers *session.Buffers, limits Limits) {
	cu.lp, cu.log = lp, log
	cu.buffers = buffers
	cu.lookWrites = limits.LookWrites
	cu.windows.init(limits)
	cu.seeker.init(lp, log)
}

// addReady queues a member that can write, and wakes the loop to serve it.
func (cu *catchUp) addReady(m *Member) {
	m.queued = true
	cu.ready[m.distance()].push(m)
	cu.lp.Wake()
}

// waitForMatcher suspends m until the matcher's cursor moves.
func (cu *catchUp) waitForMatcher(m *Member) {
	if !m.waiting {
		m.waiting = true
		cu.waiting = append(cu.waiting, m)
		cu.lp.Wake() // the unmatched entries may not have woken the loop
	}
}

// skipSoon gives m a turn in skipUnmatched without waiting for the next round.
func (cu *catchUp) skipSoon(m *Member) { cu.toSkip = append(cu.toSkip, m) }

// distance classifies how much a member has to read before it is live. The nearest members are
// served first, because they need only a step or two and then share a group's writes. Package
// postings explains the design.
type distance uint8

const (
	distanceNear    distance = iota // at most nearEntries of the log
	distanceUnknown                 // a replay or snapshot has not begun; one step will tell
	distanceFar
	distances
)

// nearEntries is how many entries a member gets through in two steps, even if it has to test
// every one.
const nearEntries = 2 * feedEntries

// spareAccountQueues bounds the free list of a readyQueue. A few are enough to avoid an
// allocation each time that an account's only member is requeued.
const spareAccountQueues = 4

func (m *Member) distance() distance {
	switch {
	case m.state != stateCatchUp && m.mirror == mirrorBegins:
		return distanceUnknown
	case m.state != stateCatchUp || m.replays || m.cursor+nearEntries < m.set.matcher.cursor:
		return distanceFar
	case m.tasks != nil:
		return distanceUnknown
	}
	return distanceNear
}

// readyQueue holds members that are catching up or loading a snapshot, and whose sockets have
// room. There is one for each distance (how much a member has left to read). The accounts that
// the members belong to take turns. The zero value is empty.
type readyQueue struct {
	accounts map[queueKey]*accountQueue
	turns    fifo[*accountQueue]
	spare    []*accountQueue
}

// accountQueue holds the members of one account in a readyQueue. Members without an account
// share one queue.
type accountQueue struct {
	key     queueKey
	members fifo[*Member]
}

// queueKey gives an account's self-paced members a queue of their own. Publishers may wait for
// them, so a crowd of replays must not thin out their turns.
type queueKey struct {
	account   *share.Account
	selfPaced bool
}

func (q *readyQueue) push(m *Member) {
	key := queueKey{m.account(), m.selfPaced}
	l := q.accounts[key]
	if l == nil {
		l = q.addAccount(key)
	}
	l.members.push(m)
}

func (q *readyQueue) addAccount(key queueKey) *accountQueue {
	l := popSpare(&q.spare)
	if l == nil {
		l = new(accountQueue)
	}
	if q.accounts == nil {
		q.accounts = map[queueKey]*accountQueue{}
	}
	l.key = key
	q.accounts[key] = l
	q.turns.push(l)
	return l
}

// endTurn puts an account's queue, which was taken from q.turns, at the back again. It drops
// the queue if it is empty.
func (q *readyQueue) endTurn(l *accountQueue) {
	if l.members.len() > 0 {
		q.turns.push(l)
		return
	}
	delete(q.accounts, l.key)
	l.key = queueKey{}
	if len(q.spare) < spareAccountQueues {
		q.spare = append(q.spare, l)
	}
}

// hasReady reports whether a member is waiting for its turn to catch up.
func (cu *catchUp) hasReady() bool {
	return len(cu.ready[distanceNear].accounts)+len(cu.ready[distanceUnknown].accounts)+len(cu.ready[distanceFar].accounts) > 0
}

// feedReady lets the members that are catching up, and whose sockets have room, read on. It
// serves only those at distance d (a class of how much is left to read). An account's members
// are served until the deadline, and the next call starts with the next account. So accounts
// get equal time, however costly their members are. It returns false if the deadline came
// first.
func (cu *catchUp) feedReady(d distance, deadline time.Time) bool {
	q := &cu.ready[d]
	for range q.turns.len() {
		l := q.turns.pop()
		inTime := cu.feedAccount(l, d, deadline)
		q.endTurn(l)
		if !inTime || (q.turns.len() > 0 && !cu.lp.Now().Before(deadline)) {
			return false
		}
	}
	return true
}

func (cu *catchUp) feedAccount(l *accountQueue, d distance, deadline time.Time) bool {
	for i := range l.members.len() {
		m := l.members.pop()
		m.queued = false
		if m.state == stateCatchUp || m.loading() {
			m.feedContained(d, deadline)
		}
		if i&7 == 7 && !cu.lp.Now().Before(deadline) {
			return false
		}
	}
	return true
}

// feedContained gives the member one turn to catch up and to load its mirror. A panic
// disconnects only this member.
func (m *Member) feedContained(d distance, deadline time.Time) {
	s := m.set
	defer s.catchUp.seeker.reset()
	defer func() {
		if r := recover(); r != nil {
			s.lp.CountPanic(r)
			s.disconnect(m, DisconnectPanic)
		}
	}()
	defer m.countWritten(s.pacer.offer(m), m.out.taken)
	m.feed(d, deadline)
	if m.loading() {
		m.load(d, deadline)
	}
}

// fifo is a queue whose operations take constant time, amortised.
type fifo[T any] struct {
	in, out []T
	at      int // in out
}

func (q *fifo[T]) len() int { return len(q.in) + len(q.out) - q.at }

func (q *fifo[T]) push(v T) { q.in = append(q.in, v) }

// pop takes the first value of a queue that is not empty.
func (q *fifo[T]) pop() (v T) {
	if q.at == len(q.out) {
		q.in, q.out = q.out[:0], q.in
		q.at = 0
	}
	v, q.out[q.at] = q.out[q.at], v
	q.at++
	return v
}

// releaseWaiting is called when the matcher's cursor has moved. It hands the members that
// waited for that to resume.
func (cu *catchUp) releaseWaiting() {
	if len(cu.released.in) == 0 { // without a copy, however many wait
		cu.released.in, cu.waiting = cu.waiting, cu.released.in
	}
	cu.released.in = append(cu.released.in, cu.waiting...)
	clear(cu.waiting)
	cu.waiting = cu.waiting[:0]
}

// resume continues the members that releaseWaiting has released. It returns false if the
// deadline came first.
func (cu *catchUp) resume(deadline time.Time) bool {
	for n := 1; cu.released.len() > 0; n++ {
		m := cu.released.pop()
		m.waiting = false
		m.proceed()
		if n%cu.lookWrites == 0 && cu.released.len() > 0 && !cu.lp.Now().Before(deadline) {
			return false
		}
	}
	return true
}
