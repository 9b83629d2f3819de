package aepserver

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
	// requestGap is the least time between one connection's snapshots (R1128).
	requestGap = 250 * time.Millisecond
	// A routine row waits for up to 1/holdShare of a tick. A tick's rows then share
	// a write, and the writes to thousands of viewers are spread over that time.
	holdShare = 10
)

// watcher is a connection that has asked for rows. It outlasts a socket's watch,
// because requestGap does. Owned by its loop.
type watcher struct {
	// Immutable after construction.
	s     *watches
	loop  *loop.Loop
	peer  *serve.Peer
	wire  int
	grant **auth.Grant // the connection's, which a refresh replaces

	// Owned by the loop.
	watch
	generation int // of watch
	askedAt    time.Time
	ask        loop.Timer
}

// watch is what a watcher has asked for. Its selector is nil if it has ended.
type watch struct {
	selector *rowSelector
	delay    aep.Delay
	id       string
	idRaw    []byte
}

// watcherOf returns the watcher of a connection, without a watch. Loop only.
func (t *watches) watcherOf(p *serve.Peer, wire int, grant **auth.Grant) *watcher {
	v := &watcher{s: t, loop: p.Worker().Loop(), peer: p, wire: wire, grant: grant}
	v.ask.Fire = v.request
	return v
}

// has reports whether the watcher has a watch with that id.
func (v *watcher) has(id string) bool { return v.selector != nil && v.id == id }

// ping sends a heartbeat that a page can see (R1129).
func (v *watcher) ping() {
	v.peer.Urgent(entry.AppendMessage(nil, v.wire, aep.AppendPing(nil, v.peer.Now().UnixMilli())))
}

// set replaces the watch. ack, which may be nil, follows the last frame of the
// earlier one.
func (v *watcher) set(next watch, ack []byte) {
	if next.selector != nil { // first, so that the fleet stays watched
		v.s.countWatch(next.selector.fleet, 1)
	}
	if v.selector != nil {
		v.s.countWatch(v.selector.fleet, -1)
	}
	v.watch = next
	v.generation++
	v.loop.Cancel(&v.ask)
	if !v.peer.Gone() {
		v.peer.Member().StopMirror(ack)
	}
	if v.selector != nil {
		v.request()
	}
}

// request asks for a snapshot, now or after requestGap.
func (v *watcher) request() {
	now := v.peer.Now()
	if due := v.askedAt.Add(requestGap); now.Before(due) {
		v.loop.Schedule(&v.ask, due)
		return
	}
	v.askedAt = now
	v.s.requestSnapshot(snapshotRequest{v, v.generation, v.selector.fleet})
}

// start sends a snapshot and then the changes from next on, unless the watch has
// been replaced since it asked.
func (v *watcher) start(generation int, parts []*fanout.Snapshot, next stream.Pos) {
	if generation != v.generation {
		return
	}
	may, open := (*v.grant).May, !v.s.hub.Auth.Enabled()
	if open {
		may = auth.Observe
	}
	v.s.snapshots.Add(1)
	v.peer.Member().StartMirror(&fanout.Mirror{
		Selector:    v.selector,
		Form:        stream.Form(v.selector.level*rowWires + v.wire),
		DelayMillis: uint16(max(v.delay.InForce, v.s.tick/holdShare) / time.Millisecond),
		Begin:       entry.AppendMessage(nil, v.wire, aep.AppendSnapshot(nil, v.idRaw, time.Now(), strings.Split(may.String(), ","), open)),
		Snapshot:    parts,
		End:         entry.AppendMessage(nil, v.wire, []byte(aep.SnapshotEnd)),
		Next:        next,
		Lapsed:      v.request,
	})
}
