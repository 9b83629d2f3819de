package serve

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
)

// FeedHandler is a StreamHandler that delivers without fanout subscriptions.
type FeedHandler interface {
	// Lag returns how many events wait for the peer, and whether it subscribes to
	// anything.
	Lag() (events int64, subscribed bool)
	// Filters describes its subscriptions.
	Filters() []string
}

// DisconnectHandler is a StreamHandler that an operator can end gracefully.
type DisconnectHandler interface {
	// Disconnect ends the peer in a way that lets it reconnect and resume.
	Disconnect()
}

// Listed is a consumer in the result of Slowest.
type Listed struct {
	Consumer
	Identity
	// ID names the peer in Disconnect. Its worker never reuses it.
	ID     uint64
	Client netip.Addr // see Peer.ClientAddr
}

// listings is what a worker remembers of the open peers that Slowest has
// returned. Other peers need no memory for it.
type listings struct {
	peers  map[*Peer]*listing
	lastID uint64
}

type listing struct {
	id       uint64
	received int64     // bytes that the peer had acknowledged at the last look
	moved    time.Time // when it last made progress or was up to date
	inKernel bool      // the kernel held bytes for it at the last look
}

// CompareBacklog orders consumers, the one that is furthest behind first.
func CompareBacklog(a, b *Consumer) int {
	return cmp.Or(cmp.Compare(b.LagEvents, a.LagEvents), cmp.Compare(b.QueuedBytes, a.QueuedBytes),
		cmp.Compare(b.UnackedBytes, a.UnackedBytes))
}

// Slowest returns the top consumers by CompareBacklog, of one fleet unless that
// is "". top and probes are positive.
//
// A backlog that still fits the kernel's buffer takes a system call to find. Each
// call checks those found before and up to probes others; see probePlan. Loop only.
func (w *Worker) Slowest(top, probes int, fleet string) []Listed {
	type ranked struct {
		Consumer
		peer *Peer
	}
	list := make([]*ranked, 0, top+1)
	plan := w.planProbes(probes, fleet)
	next := new(ranked)
	for c := w.first; c != nil; c = c.next {
		p := c.peer
		if p == nil || !p.inFleet(fleet) {
			continue
		}
		next.peer, next.State, next.UnackedBytes = p, p.state(), 0
		if next.QueuedBytes == 0 {
			next.UnackedBytes = p.probe(&plan)
		}
		at := len(list)
		for at > 0 && CompareBacklog(&next.Consumer, &list[at-1].Consumer) < 0 {
			at--
		}
		if at == top || next.QueuedBytes == 0 && !p.subscribed() {
			continue
		}
		if list = slices.Insert(list, at, next); len(list) > top {
			list, next = list[:top], list[top]
		} else {
			next = new(ranked)
		}
	}
	out := make([]Listed, len(list))
	for i, r := range list {
		out[i] = r.peer.list(r.State)
	}
	return out
}

// state is the member's state, with the lag of a FeedHandler.
func (p *Peer) state() fanout.State {
	s := p.member.State()
	if h, ok := p.handler.(FeedHandler); ok {
		s.LagEvents, _ = h.Lag()
	}
	return s
}

func (p *Peer) subscribed() (yes bool) {
	if h, ok := p.handler.(FeedHandler); ok {
		_, yes = h.Lag()
	}
	p.member.EachSub(func(*fanout.Sub) { yes = true })
	return yes
}

// inFleet reports whether the peer belongs to fleet. All belong to "".
func (p *Peer) inFleet(fleet string) bool { return fleet == "" || p.identity().Fleet == fleet }

// list describes the peer and gives it an ID if it has none. It tracks progress
// from call to call, because checkStall looks only every RetryInterval.
func (p *Peer) list(s fanout.State) Listed {
	c, all, now := p.c, &p.c.w.listed, p.Now()
	out := Listed{Consumer: c.consumer(s), Identity: p.identity(), Client: c.clientAddr()}
	received := c.takenBytes() - out.UnackedBytes
	l := all.peers[p]
	if l == nil {
		if all.peers == nil {
			all.peers = map[*Peer]*listing{}
		}
		all.lastID++
		l = &listing{id: all.lastID, moved: now}
		all.peers[p] = l
	}
	if received != l.received || s.LagEvents+s.QueuedBytes+out.UnackedBytes == 0 {
		l.received, l.moved = received, now
	}
	if c.owes == nil || c.owes.taken != c.takenBytes() {
		out.Stalled = 0
	}
	l.inKernel = out.UnackedBytes > 0
	out.ID, out.Stalled = l.id, max(out.Stalled, now.Sub(l.moved))
	return out
}

// Disconnect ends the peer that Slowest returned with this ID, and describes it.
// ok is false if the peer is gone, or if fleet is neither "" nor its own. Loop
// only.
func (w *Worker) Disconnect(id uint64, fleet string) (ended Listed, ok bool) {
	for p, l := range w.listed.peers {
		if l.id != id || !p.inFleet(fleet) {
			continue
		}
		ended = p.list(p.state())
		p.NoteEnd(ReasonOperator)
		p.c.visitPeer(func(h StreamHandler) {
			if h, ok := h.(DisconnectHandler); ok {
				h.Disconnect()
			}
		})
		p.Abort() // unless the handler has ended it
		return ended, true
	}
	return Listed{}, false
}
