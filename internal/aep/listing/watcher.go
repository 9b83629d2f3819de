package listing

import (
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	// requestGap is the least time between two snapshots for one connection, so that a client
	// cannot keep the relay busy by repeating its watch (R1128).
	requestGap = 250 * time.Millisecond
	// A non-urgent change to the session list may be delayed by 1/holdShare of the update interval.
	// The changes of one periodic update then share a socket write, and the writes to thousands of
	// viewers are spread over that time.
	holdShare = 10
)

// Watcher is the state of a connection that has asked to watch the live session list. It stays when
// the connection ends or replaces its watch, so that the minimum time between snapshots
// (requestGap) also applies from one watch to the next. Only the connection's event loop uses it.
type Watcher struct {
	// Immutable after construction.
	s     *Watches
	loop  *loop.Loop
	peer  *serve.Peer
	wire  int
	grant **auth.Grant // the connection's, which a refresh replaces

	// Owned by the loop.
	Watch
	generation int  // of watch
	limited    bool // the latest snapshot had answers_for
	askedAt    time.Time
	ask        loop.Timer
}

// Watch is what a watcher has asked for. Its selector is nil if it has ended.
type Watch struct {
	Selector *RowSelector
	Delay    aep.Delay
	ID       string
	IDRaw    []byte
}

// WatcherOf returns the watcher of a connection, without a watch. Loop only.
func (t *Watches) WatcherOf(p *serve.Peer, wire int, grant **auth.Grant) *Watcher {
	v := &Watcher{s: t, loop: p.Worker().Loop(), peer: p, wire: wire, grant: grant}
	v.ask.Fire = v.request
	return v
}

// Has reports whether the watcher has a watch with that id.
func (v *Watcher) Has(id string) bool { return v.Selector != nil && v.ID == id }

// Ping sends a heartbeat that a page can see (R1129).
func (v *Watcher) Ping() {
	v.peer.Urgent(entry.AppendMessage(nil, v.wire, aep.AppendPing(nil, v.peer.Now().UnixMilli())))
}

// FollowOwners sends a new snapshot of the session list if the restriction of sessions to their
// owners has begun or ceased to apply to this viewer. A snapshot says whose sessions' questions the
// viewer may answer (R1715), so the previous one is then wrong. v may be nil.
func (v *Watcher) FollowOwners() {
	if !v.Watching() {
		return
	}
	if _, limited := v.s.hub.AnswersFor(*v.grant); limited != v.limited {
		v.Renew()
	}
}

// Set replaces the watch. ack, which may be nil, follows the last frame of the
// earlier one.
func (v *Watcher) Set(next Watch, ack []byte) {
	if next.Selector != nil { // first, so that the fleet stays watched
		v.s.countWatch(next.Selector.fleet, 1)
	}
	if v.Selector != nil {
		v.s.countWatch(v.Selector.fleet, -1)
	}
	v.Watch = next
	v.generation++
	v.loop.Cancel(&v.ask)
	if !v.peer.Gone() {
		v.peer.Member().Retain(nil)
		v.peer.Member().StopMirror(ack)
	}
	if v.Selector != nil {
		v.peer.Member().Retain(v.Selector)
		v.request()
	}
}

// request asks for a snapshot, now or after requestGap.
func (v *Watcher) request() {
	now := v.peer.Now()
	if due := v.askedAt.Add(requestGap); now.Before(due) {
		v.loop.Schedule(&v.ask, due)
		return
	}
	v.askedAt = now
	v.s.requestSnapshot(snapshotRequest{v, v.generation, v.Selector.fleet})
}

// start sends a snapshot of the session list, followed by the changes in the in-memory log from
// position next on. It does nothing if generation is out of date: the client has ended or replaced
// its watch since it asked for the snapshot.
func (v *Watcher) start(generation int, parts []*fanout.Snapshot, next stream.Pos) {
	if generation != v.generation {
		return
	}
	may, open := (*v.grant).May, !v.s.hub.Auth.Enabled()
	if open {
		may = auth.Observe
	}
	begin := aep.AppendSnapshot(nil, v.IDRaw, time.Now(), strings.Split(may.String(), ","), open)
	begin = aep.WithCeiling(begin, entry.Ceilings[v.Selector.level])
	if g := *v.grant; !g.IsPlain() { // a plain token is nobody's
		begin = aep.WithName(begin, g.Name)
	}
	var answersFor []string
	answersFor, v.limited = v.s.hub.AnswersFor(*v.grant)
	if v.limited {
		begin = aep.WithAnswersFor(begin, answersFor)
	}
	v.s.snapshots.Add(1)
	v.peer.Member().StartMirror(&fanout.Mirror{
		Selector:    v.Selector,
		Form:        stream.Form(v.Selector.level*rowWires + v.wire),
		DelayMillis: uint16(max(v.Delay.InForce, v.s.tick/holdShare) / time.Millisecond),
		Begin:       entry.AppendMessage(nil, v.wire, aep.WithOutdated(begin, v.s.outdatedReason())),
		Snapshot:    parts,
		End:         entry.AppendMessage(nil, v.wire, []byte(aep.SnapshotEnd)),
		Next:        next,
		Lapsed:      v.request,
	})
}
