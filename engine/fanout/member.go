package fanout

import "github.com/sluice-relay/sluice/engine/stream"

// Cut is why a member was ended by the engine.
type Cut uint8

// Reasons for ending a member.
const (
	CutHard    Cut = iota + 1 // it owes its peer more than HardBytes
	CutOverrun                // the log no longer holds what it is owed
	CutPanic                  // serving it failed inside the relay
)

func (c Cut) String() string {
	switch c {
	case CutHard:
		return "hard-limit"
	case CutOverrun:
		return "log-overrun"
	case CutPanic:
		return "internal-error"
	}
	return "none"
}

// Owner is the connection that a member delivers to, as the fan-out core sees
// it. It is called on the loop, and only for lag, overrun and close.
type Owner interface {
	// AppendGap appends the frame which tells that the replay of a session goes
	// on at earliest, because what was before is gone.
	AppendGap(dst []byte, s *Sub, session string, earliest stream.Sequence) []byte
	// AppendShed appends the frame which tells that n events were shed.
	AppendShed(dst []byte, n int64) []byte
	// Replayed tells that a finite member has handed all of its replay to its
	// output.
	Replayed()
	// Finished tells that a member on which Finish was called gets nothing
	// more; what is queued for it is still owed.
	Finished()
	// Cut tells that the member was ended. Its output still holds what it owes,
	// and Delivered still answers.
	Cut(Cut)
}

// NoSubscriptions implements every method of Owner except Cut. Embed it in an
// owner that writes its own frames and never calls Subscribe or Finish. Cut is
// still needed, because Reply and Urgent can exceed the hard limit.
type NoSubscriptions struct{}

// AppendGap returns dst.
func (NoSubscriptions) AppendGap(dst []byte, _ *Sub, _ string, _ stream.Sequence) []byte { return dst }

// AppendShed returns dst.
func (NoSubscriptions) AppendShed(dst []byte, _ int64) []byte { return dst }

// Replayed does nothing.
func (NoSubscriptions) Replayed() {}

// Finished does nothing.
func (NoSubscriptions) Finished() {}

// EarlyShedOwner is an Owner that can have shed events reported before any later
// event. Otherwise they are reported once the member is up to date, and a peer
// that drops before then never learns of them.
type EarlyShedOwner interface {
	Owner
	// WantsShedEarly reports whether to do so.
	WantsShedEarly() bool
}

// Sub is one subscription of a member. Immutable after it was handed over,
// except for the positions, which the member owns, and the selector: members of
// a group share that of the one who came first.
type Sub struct {
	// ID is the owner's name of the subscription; it is unique in a member.
	ID       string
	Selector Selector
	Form     stream.Form
	// Track makes Delivered tell positions of this subscription.
	Track bool
	// Data is the owner's.
	Data any

	from  stream.Pos // live entries are from <= Pos < until
	until stream.Pos
}

// Plan is what a subscription replays before it goes live.
type Plan struct {
	All   bool // every session from its earliest entry
	From  []From
	Extra []string // sessions from their earliest entry, without a marker (R279)
	// Resume, when set, is used instead of the other fields.
	Resume *Resume
}

// From is one resume position: everything held after it.
type From struct {
	Session string
	After   stream.Sequence
}

type state uint8

const (
	stateIdle    state = iota // no subscription
	stateCatchUp              // reads buffers and log on its own
	stateLive                 // in a group
	stateEnded
)

const never = ^stream.Pos(0)

// maxEnding is how many subscriptions of a member that does not read may wait
// for the last events before their end. More end at once, so that a peer which
// replaces its subscriptions for ever costs no more memory for it (L2).
const maxEnding = 256

// Member is one connection's delivery state. Owned by its loop; all methods are
// loop only.
//
// Idle -> CatchUp -> Live -> CatchUp -> ... -> Ended. A change of the
// subscriptions sends a live member back to CatchUp at the position up to which
// it was served, so that every connection has one cursor and one output order.
// A live member lags while its output or its queue holds something.
//
// Most members are live, owe nothing and wait for nothing: what only the others
// need is behind pointers that are nil at rest.
type Member struct {
	// Immutable after construction.
	set    *Set
	out    *Output
	owner  Owner
	finite bool // ends with its replay

	// Owned by the loop.
	state   state
	replays bool       // CatchUp: the first task has begun
	queued  bool       // CatchUp: in set.ready
	parked  bool       // in set.waiting
	lags    bool       // Live: counted in group.lagging
	paced   bool       // CatchUp: left its group with a full queue; subs are unchanged
	watched bool       // in set.watched
	place   int32      // Live: in group.members
	group   *Group     // Live
	subs    []*Sub     // while it is live nothing in it changes
	cursor  stream.Pos // in CatchUp: next position of the log to read
	since   stream.Pos // of the last change of subs: no group serves what is before
	start   stream.Pos // what the group serves before it is not for this member

	finishAt stream.Pos // 0 until Finish was called

	tasks   *task  // CatchUp: what is to be replayed, the one under way first
	filling *Batch // what is being read, not yet handed to the output

	lag  *lag  // what is owed and not in the output; nil when nothing is
	left *left // of the last group; nil while it is live

	// base are positions of this member alone: what it replayed and what it got
	// before it joined its group.
	base positions[memberKeyPos]

	replies *replyQueue // nil when none waits
}

// left is what records of a member's last group, still owed, refer to.
type left struct {
	subs   []*Sub                  // that the indexes in those records mean
	before positions[memberKeyPos] // base as it was until the member left
}

// lag is what a member is owed that is not in its output yet.
type lag struct {
	queue   runQueue // records of its group
	shed    int64
	told    int64 // of shed, those already reported
	dropped map[groupKeyPos]shedAt
}

// shedAt remembers what a subscription got of a session before entries of it
// were shed, the last of them at last.
type shedAt struct {
	prev position
	last stream.Pos
}

// NewMember returns a member that delivers to out. finite members end with
// their replay: they never go live.
func (s *Set) NewMember(out *Output, owner Owner, finite bool) *Member {
	m := new(Member)
	s.InitMember(m, out, owner, finite)
	return m
}

// InitMember is NewMember for a member that is part of something else, the zero
// value until then.
func (s *Set) InitMember(m *Member, out *Output, owner Owner, finite bool) {
	s.members++
	m.set, m.out, m.owner, m.finite = s, out, owner, finite
}

// QueuedBytes returns Q: the bytes accepted for the connection and not handed
// to the kernel.
func (m *Member) QueuedBytes() int64 {
	n := m.out.OwedBytes()
	if m.lag != nil {
		n += m.lag.queue.bytes
	}
	if m.replies != nil {
		n += m.replies.bytes
	}
	return n
}

// eventBytes returns the part of QueuedBytes that is events.
func (m *Member) eventBytes() (n int64) {
	if m.out.owed != nil {
		n = m.out.owed.events
	}
	if m.lag != nil {
		n += m.lag.queue.bytes
	}
	return n
}

// Live tells whether the member is in a group and owes nothing.
func (m *Member) Live() bool { return m.state == stateLive && !m.behind() }

// Subs returns the number of subscriptions.
func (m *Member) Subs() int {
	n := 0
	for _, s := range m.subs {
		if s.until == never {
			n++
		}
	}
	return n
}

// behind tells whether something is owed, so that new entries have to queue.
func (m *Member) behind() bool { return m.out.owed != nil || m.records() > 0 }

// records returns how many records wait behind the output.
func (m *Member) records() int {
	if m.lag == nil {
		return 0
	}
	return m.lag.queue.count
}

func (m *Member) setLagging(v bool) {
	if m.lags == v || m.group == nil {
		return
	}
	m.lags = v
	if v {
		m.group.lagging++
	} else {
		m.group.lagging--
	}
}

// proceed puts the member where it will be worked on next. It is called
// whenever its state may allow more.
func (m *Member) proceed() {
	switch m.state {
	case stateLive:
		served := m.set.servedUpTo(m)
		m.sendReplies(served)
		switch {
		case m.finishing() && served >= m.finishAt:
			m.finished()
		case m.replies.count() > 0 || m.finishing():
			m.park()
		}
	case stateCatchUp:
		if !m.behind() && !m.queued && !m.parked {
			m.queued = true
			m.set.ready = append(m.set.ready, m)
			m.set.lp.Ring()
		}
	}
}

// park waits for the end of the next pass.
func (m *Member) park() {
	if !m.parked {
		m.parked = true
		m.set.waiting = append(m.set.waiting, m)
	}
}

// Close ends the member: it is gone from its group at once, and so is the
// memory of what it was owed. The output is not touched. Closing twice is
// closing once.
func (m *Member) Close() {
	if m.lag != nil {
		m.lag.queue.clear()
	}
	m.StopLive()
	m.replies, m.lag, m.left, m.base, m.filling = nil, nil, nil, nil, nil
}

// StopLive ends replay and live delivery: what is queued stays owed, nothing is
// added (R461, R462).
func (m *Member) StopLive() { m.detach(nil) }

// Finish ends replay and live delivery once the member was served everything
// that is in the log now, so that nothing which was acknowledged before is
// lost to it (R461, R462), and then calls Owner.Finished. A replay that is not
// done is not waited for.
func (m *Member) Finish() {
	if m.finishing() {
		return
	}
	m.finishAt = m.set.log.Next()
	if m.state == stateLive || m.state == stateCatchUp && !m.replays && m.tasks == nil {
		m.proceed()
		return
	}
	m.finished()
}

// finishing tells whether Finish was called. Positions count from 1.
func (m *Member) finishing() bool { return m.finishAt != 0 }

// finished ends a finishing member.
func (m *Member) finished() {
	m.detach(nil)
	m.owner.Finished()
}

// detach takes the member out of everything but its output and queue. undo are
// records that its group counts as served and that it will not get.
func (m *Member) detach(undo []Record) {
	if m.state == stateEnded {
		return
	}
	if m.state == stateLive {
		m.leaveGroup(undo)
	}
	m.state = stateEnded
	delete(m.set.catching, m)
	m.unwatch()
	// What was answered is not taken back. What waits behind the queue leaves
	// when that is empty, see upToDate.
	if m.records() == 0 {
		m.sendReplies(never)
	}
	m.tasks, m.replays = nil, false
	m.set.members--
	m.set.deactivate()
}

// cut ends m for reason c and tells its owner.
func (s *Set) cut(m *Member, c Cut) { s.cutUndo(m, c, nil) }

func (s *Set) cutUndo(m *Member, c Cut, undo []Record) {
	if m.state == stateEnded {
		return
	}
	s.stats.Cut++
	if m.replies != nil {
		m.replies.list = nil // they answer for events that will not come
	}
	m.detach(undo)
	s.lp.Contain(func() { m.owner.Cut(c) })
	m.replies, m.lag = nil, nil
}

// leaveGroup takes a live member out of its group; its positions become its
// own. undo are records of the pass under way that it will not get.
func (m *Member) leaveGroup(undo []Record) {
	if undo == nil {
		undo = m.unserved()
	}
	l := &left{subs: m.subs}
	if m.group.track {
		l.before = m.base
		m.foldPositions(undo)
	}
	m.left = l
	m.set.leave(m)
}

// unserved returns the records of the pass under way that its group counts and
// that this member has not got yet.
func (m *Member) unserved() []Record {
	if b := m.group.batch; b != nil && (m.set.pass.to == 0 || m.set.servedUpTo(m) < m.set.pass.to) {
		return b.recs
	}
	return nil
}
