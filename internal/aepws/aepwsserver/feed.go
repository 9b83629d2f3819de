package aepwsserver

import (
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/serve"
)

// subscriber is the feed's view of a connection. Loop only.
type subscriber interface {
	peer() *serve.Peer
	session() string
	tenant() string
	scope() scope
	author() *aepws.Author   // shared by the loop
	subs() *subscriptions    // the feed's state, initially zero
	inflight() *unackedTable // shared by the session's windows
}

// cause holds the id and correlation_id (nil if absent) of the event being
// replied to. Borrowed until return.
type cause struct{ id, correlation []byte }

// subscriptions is the feed's state for one connection. The zero value is
// empty. Owned by the loop.
type subscriptions struct {
	list        []*sub     // in order of creation
	queued      []*request // waiting for the log, in order; the first is being resolved
	queuedBytes int        // size of the queued filters
	made        int        // total created; the source of ids
	behind      int        // how many in list are not live
	turn        int        // index in list to serve next
	ready       bool       // in feed.ready
	closed      bool
}

// sub is one subscription. Owned by the loop.
type sub struct {
	// Immutable after construction.
	k       subscriber
	peer    *serve.Peer
	group   *group
	expires time.Time // zero: lasts as long as the connection (B54)

	// at is the place in group.members while the subscription is live, otherwise
	// in feed.behind.
	at           int
	live         bool
	wantsLetters bool // in feed.letterSubs
	ended        bool

	// While the subscription is behind, next is the next number to examine, and
	// exact is set if that event is known to match. base and reliable are the
	// group's matched and reliable counts before next or, during a replay, at the
	// replay's end.
	next     int64
	exact    bool
	reading  bool // waits for the log
	paused   bool // until something is acknowledged
	base     int64
	reliable int64
	replay   *replay
	dropped  int64 // skipped events to report in the next delivery (B60)

	// progress is Peer.Progress at progressAt, when the peer last took bytes. stalled
	// is set once it has taken none for stallTime, and stays set until the
	// subscription is sent something.
	progress   int64
	progressAt time.Duration
	stalled    bool

	lastID     string // the last event sent, or the initial cursor
	lastNumber int64

	acks  *ackState   // nil until a delivery needs an acknowledgement
	timer *loop.Timer // for expiry and redelivery
}

// replay is what a subscription with a cursor gets first (B52).
type replay struct {
	cursor string // as given
	until  int64  // newest number when the subscription was made
	events int64  // sent so far
	to     string // cursor of the last of them
}

const (
	// maxReads limits a loop's concurrent log reads. The log itself runs only a
	// few at once.
	maxReads = 4
	// sweepInterval is how often subscriptions that are behind are checked for an
	// evicted next event (B60).
	sweepInterval = 250 * time.Millisecond
	// stallTime is how long a peer must take nothing before best_effort events
	// are dropped for it (B60).
	stallTime = 3 * time.Second
	// readRetry is the delay before retrying a read when the job pool is full.
	readRetry = loop.WheelTick
)

// feedBounds limits the work that a feed does at once.
type feedBounds struct {
	frames int   // per batch
	tries  int   // groups tried between clock checks
	writes int   // writes between clock checks
	step   int64 // events examined per step of a subscription
}

// feed delivers events to the subscriptions of one loop: in groups if they are
// live, individually if they are behind. It implements loop.Drainer. Owned by
// the loop.
type feed struct {
	h *hub
	w *serve.Worker

	// Only tests change bounds.
	bounds feedBounds

	groups map[groupKey]*group
	index  fanout.Index[*group]
	// next is the first number that no completed pass has covered.
	next       int64
	pass       pass
	behind     []*sub
	letterSubs map[string][]*sub // subscribers to event.dead_lettered, by tenant (B58)

	// ready lists the sockets with work to do; spare is its second buffer.
	ready, spare []subscriber

	loader  loader
	waiting []read // first in, first out
	reads   int    // in flight
	retry   loop.Timer
	sweep   loop.Timer

	own     catchUpBatch // for the subscription that is catching up now
	offsets []uint16     // scratch
	numbers []int64      // scratch
	round   []*sub       // scratch
	due     []overdue    // scratch
	text    []byte       // scratch
}

// addFeed makes the feed of a worker's loop. Called before anything is served.
func (h *hub) addFeed(w *serve.Worker) *feed {
	f := &feed{
		h: h, w: w, groups: map[groupKey]*group{}, letterSubs: map[string][]*sub{},
		next: h.tail.next(), due: make([]overdue, 0, 1),
		bounds: feedBounds{frames: batchFrames, tries: triesPerCheck, writes: writesPerCheck, step: stepEvents},
	}
	if h.began.IsZero() {
		h.began = w.Loop().Now()
	}
	f.loader.expiry.Fire = f.expireUnused
	f.retry.Fire = f.tryAgain
	f.sweep.Fire = func() { f.tick(f.w.Loop().Now()) }
	h.feeds = append(h.feeds, f)
	w.Loop().AddDrainer(f)
	return f
}

// tryAgain retries the reads that found the job pool full, and a pass's failed
// read.
func (f *feed) tryAgain() {
	if f.pass.failed {
		f.pass.reading, f.pass.failed = false, false
		f.w.Loop().Wake()
	}
	f.pump()
}

// now returns the time on the windows' clock.
func (f *feed) now() time.Duration { return f.w.Loop().Now().Sub(f.h.began) }

// Drain implements loop.Drainer.
func (f *feed) Drain(deadline time.Time) (more bool) {
	more = f.runPasses(deadline)
	more = f.serveWoken(deadline) || more
	more = f.serveReady(deadline) || more
	f.loadNext()
	return more
}

// enqueue schedules a socket's subscriptions for the loop's next turn.
func (f *feed) enqueue(k subscriber) {
	if su := k.subs(); !su.ready && !su.closed {
		su.ready = true
		f.ready = append(f.ready, k)
		f.w.Loop().Wake()
	}
}

// drained is called when a socket's output is empty.
func (f *feed) drained(k subscriber) {
	for _, s := range k.subs().list {
		if !s.live || (s.acks != nil && s.acks.late) {
			f.enqueue(k)
			return
		}
	}
}

// closed ends a connection's subscriptions without notifying it (B41, B45).
func (f *feed) closed(k subscriber) {
	su := k.subs()
	su.closed = true
	for len(su.list) > 0 {
		f.end(su.list[len(su.list)-1])
	}
	su.queued, su.queuedBytes = nil, 0
}

// tick ends subscriptions whose next event was evicted, even if they never
// drain or acknowledge (B60). It also marks stalled ones.
func (f *feed) tick(now time.Time) {
	evicted := f.h.evicted()
	for i := len(f.behind) - 1; i >= 0; i-- {
		if i >= len(f.behind) {
			continue
		}
		s := f.behind[i]
		f.checkStall(s)
		if s.exact && s.next <= evicted && s.replay == nil && !s.droppable() {
			f.tooSlow(s)
		}
	}
	if len(f.behind) > 0 {
		f.w.Loop().Schedule(&f.sweep, now.Add(sweepInterval))
	}
}

// checkStall marks a subscription whose peer has stopped taking bytes. It asks the
// kernel only while the answer can change something.
func (f *feed) checkStall(s *sub) {
	switch {
	case !s.peer.HasUnsent():
		s.progressAt = f.now()
	case s.stalled:
	default:
		if progress := s.peer.Progress(); progress != s.progress {
			s.progress, s.progressAt = progress, f.now()
		}
		s.stalled = f.now()-s.progressAt >= stallTime
	}
}

func (f *feed) noteProgress(s *sub) { s.progress, s.progressAt = s.peer.Progress(), f.now() }

// serveReady serves each ready socket once, and reports whether work remains.
func (f *feed) serveReady(deadline time.Time) (more bool) {
	list := f.ready
	f.ready = f.spare[:0]
	for i, k := range list {
		if i > 0 && !f.w.Loop().Now().Before(deadline) {
			f.ready = append(f.ready, list[i:]...)
			break
		}
		k.subs().ready = false
		f.w.Loop().Contain(func() { f.serve(k) })
	}
	f.own.reset()
	clear(list)
	f.spare = list[:0]
	return len(f.ready) > 0
}

// serve steps a socket's subscriptions round-robin until the socket is full.
func (f *feed) serve(k subscriber) {
	su := k.subs()
	turn := min(su.turn, len(su.list))
	f.round = append(append(f.round[:0], su.list[turn:]...), su.list[:turn]...)
	defer clear(f.round)
	more := false
	for _, s := range f.round {
		if su.closed || k.peer().HasUnsent() {
			break
		}
		su.turn++
		if su.turn >= len(su.list) {
			su.turn = 0
		}
		more = f.step(s) || more
	}
	switch {
	case su.closed:
	case k.peer().HasUnsent():
		k.peer().NotifyDrained()
	case more:
		f.enqueue(k)
	}
}

// head returns the header of an event that is not a reply.
func (f *feed) head(k subscriber) aepws.Head {
	return aepws.Head{Now: f.w.Loop().Now(), SessionID: k.session()}
}

func (f *feed) replyHead(k subscriber, why cause) aepws.Head {
	h := f.head(k)
	h.CausationID, h.CorrelationID = why.id, why.correlation
	return h
}

// maxScratch limits the capacity kept in feed.text.
const maxScratch = 64 << 10

// sendText sends an event that was built in f.text.
func (f *feed) sendText(k subscriber, text []byte) {
	f.text = text[:0]
	if cap(text) > maxScratch {
		f.text = nil
	}
	k.peer().Send(textFrame(text))
}

// textFrame copies text into a new WebSocket frame (B10).
func textFrame(text []byte) []byte {
	return wsframe.AppendText(make([]byte, 0, wsframe.HeaderLen(len(text))+len(text)), text)
}
