package control

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// Claims (agents' registrations to receive a session's commands) are not stored in the history,
// so nodes must ask each other for them. While a node has clients that watch the session list,
// it asks the other nodes at a fixed interval which claims have changed since their last
// answers (R1108). The asking node remembers its position in each node's log of changes, so a
// lost message only makes the next answer longer.
const (
	// claimLogFor is how long after a request a node still logs its changes.
	claimLogFor = time.Minute
	// maxLoggedClaims bounds that log. A node that is further behind gets all claims.
	maxLoggedClaims = 8192
	// claimsLastFor is how long, in addition to one tick, the claims of a node that has
	// stopped answering are still believed.
	claimsLastFor = 3 * time.Second
	// firstClaimsWait is how long the first snapshot waits for the other nodes.
	firstClaimsWait = 250 * time.Millisecond
)

// claimNews is a node's answer to opClaims. See nodeAnswer for compatibility.
type claimNews struct {
	Log, Next uint64 // which log, never 0, and the place after these changes
	Full      bool   // the answer lists all claims instead, in Connected
	Changed   []claimChange
}

type claimChange struct {
	Fleet, Session string
	Connected      bool
	Commands       string
}

// claimLog lists the sessions whose claims on this node have changed. Any goroutine.
type claimLog struct {
	on atomic.Bool

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	id, next uint64
	changed  []sessionKey // the last ones before next
	askedAt  time.Time
}

// EnterClaim adds a claim and probes the other claimants, on all nodes.
func (r *Router) EnterClaim(f *hub.Fleet, session string, k *hub.Claimant) {
	r.announce(f.Name, session)
	if f.Claims.Add(session, k) > 1 {
		f.Claims.Probe(session, k)
	}
	r.store.LoadSummary(f, session)
	r.noteClaim(f, session)
}

// LeaveClaim ends a claim.
func (r *Router) LeaveClaim(f *hub.Fleet, session string, k *hub.Claimant) {
	f.Claims.Remove(session, k)
	r.noteClaim(f, session)
}

// noteBeginning is called after the first event of a session, in a fleet (tenant) whose
// sessions have owners. The session now has an owner, so other people's earlier claims to
// receive its commands may have become invalid.
func (r *Router) noteBeginning(f *hub.Fleet, session string) {
	if _, count := f.Claims.Target(session); count > 0 {
		r.noteClaim(f, strings.Clone(session))
	}
}

// noteClaim must be called after each change of a session's claimants, the connections that
// offer to receive its commands. It updates the session's summary and, while other nodes are
// polling for changed claims, the log from which they are answered. Any goroutine.
func (r *Router) noteClaim(f *hub.Fleet, session string) {
	r.ReportClaim(f, session)
	l := &r.claimLog
	if !l.on.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.askedAt) > claimLogFor {
		l.on.Store(false)
		l.changed = nil
		return
	}
	if len(l.changed) == maxLoggedClaims {
		l.changed = slices.Delete(l.changed, 0, maxLoggedClaims/2)
	}
	l.changed, l.next = append(l.changed, sessionKey{f, session}), l.next+1
}

// since returns the sessions whose claims have changed since the asking node's position in
// this log. known has that node's positions, by log id. If the position is missing or too old,
// news.Full is set instead.
func (l *claimLog) since(known map[uint64]uint64) (news claimNews, changed []sessionKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.askedAt = time.Now()
	if !l.on.Swap(true) {
		l.id = rand.Uint64() | 1
	}
	news = claimNews{Log: l.id, Next: l.next}
	place, ok := known[l.id]
	if news.Full = !ok || l.next-place > uint64(len(l.changed)); news.Full {
		return news, nil
	}
	return news, slices.Clone(l.changed[len(l.changed)-int(l.next-place):])
}

// answerClaims fills in the answer to another node's request for changed claims. It reads the
// log of changes first and the claims afterwards, so a change in between is reported again
// next time and is not lost.
func (r *Router) answerClaims(a *nodeAnswer, known map[uint64]uint64) {
	var changed []sessionKey
	if a.News, changed = r.claimLog.since(known); a.News.Full {
		a.listClaims(r.hub.All(), false)
	}
	told := map[sessionKey]bool{}
	for _, key := range changed {
		if !told[key] {
			current := cmp.Or(r.hub.Find(key.fleet.Name), key.fleet) // an erased fleet's name may be another's
			c := localClaim(current, key.session)
			told[key] = true
			a.News.Changed = append(a.News.Changed, claimChange{key.fleet.Name, key.session, c.Connected, c.Commands})
		}
	}
}

// claimMirror is what the other nodes claim.
type claimMirror struct {
	stop chan struct{}

	mu sync.RWMutex // nothing is locked under it
	// Guarded by mu.
	nodes map[string]*mirroredNode
}

type mirroredNode struct {
	log, next  uint64
	answeredAt time.Time
	claims     RemoteClaims
}

// MirrorClaims starts or stops asking the other nodes, if there are any. Starting
// waits briefly for their first answers. Calls must alternate.
func (r *Router) MirrorClaims(on bool) {
	switch {
	case r.cluster == nil:
	case !on:
		close(r.mirror.Swap(nil).stop)
	default:
		m, asked := &claimMirror{stop: make(chan struct{}), nodes: map[string]*mirroredNode{}}, make(chan struct{})
		r.mirror.Store(m)
		go r.runMirror(m, asked)
		select {
		case <-asked:
		case <-time.After(firstClaimsWait):
		}
	}
}

func (r *Router) runMirror(m *claimMirror, asked chan<- struct{}) {
	defer r.forgetRemoteClaims()
	r.askForClaims(m)
	close(asked)
	tick := time.NewTicker(r.tick)
	defer tick.Stop()
	for !r.store.IsShut() {
		select {
		case <-m.stop:
			return
		case <-tick.C:
			r.askForClaims(m)
		}
	}
}

// askForClaims updates the mirror, and notes the rows that this may change. It blocks.
func (r *Router) askForClaims(m *claimMirror) {
	answers, _ := r.askAll(&nodeRequest{Op: opClaims, Known: m.places()}) // the missing ones expire
	if m.apply(answers, r.tick+claimsLastFor) {
		for _, f := range r.hub.All() {
			r.reportAllClaims(f)
			f.Summaries.NoteAll()
		}
	}
	for _, a := range answers {
		for _, c := range a.News.Changed {
			if f := r.hub.Find(c.Fleet); f != nil {
				r.ReportClaim(f, c.Session)
			}
		}
	}
}

// places returns how far the mirror has read each node's log.
func (m *claimMirror) places() map[uint64]uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	known := map[uint64]uint64{}
	for _, n := range m.nodes {
		known[n.log] = n.next
	}
	return known
}

// apply updates this node's copy of which sessions the other nodes' agents have claimed, from
// those nodes' answers. It drops the claims of nodes that have not answered for lifetime. It
// reports whether claims may have changed for sessions that the answers do not name, as when a
// node is dropped or sends its full list of hashed names, in which case the caller must recheck
// all sessions.
func (m *claimMirror) apply(answers []nodeAnswer, lifetime time.Duration) (others bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, a := range answers {
		n := m.nodes[a.node]
		if n != nil && n.log == a.News.Log && a.News.Next < n.next { // a later answer has overtaken it
			continue
		}
		if a.News.Full {
			others = others || len(a.Connected) > 0 || (n != nil && len(n.claims) > 0)
			n = &mirroredNode{log: a.News.Log, claims: RemoteClaims{}}
			n.claims.add(&a)
			m.nodes[a.node] = n
		}
		if n == nil || n.log != a.News.Log { // the node is starting
			continue
		}
		n.next, n.answeredAt = a.News.Next, time.Now()
		for _, c := range a.News.Changed {
			if key := claimKeyOf(c.Fleet, c.Session); c.Connected {
				n.claims[key] = c.Commands
			} else {
				delete(n.claims, key)
			}
		}
	}
	for id, n := range m.nodes {
		if time.Since(n.answeredAt) > lifetime {
			others = others || len(n.claims) > 0
			delete(m.nodes, id)
		}
	}
	return others
}

// ClaimOn describes a session's claimants on all nodes, for its row.
func (r *Router) ClaimOn(f *hub.Fleet, session string) summary.Claim {
	if c := localClaim(f, session); c.Connected {
		return c
	}
	return r.mirror.Load().claimOn(f, session)
}

// claimOn describes a session's claimants on other nodes. m may be nil.
func (m *claimMirror) claimOn(f *hub.Fleet, session string) (c summary.Claim) {
	if m == nil {
		return c
	}
	remote := claimKeyOf(f.Name, session)
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, n := range m.nodes {
		if commands, ok := n.claims[remote]; ok {
			c = summary.Claim{Connected: true, Commands: max(c.Commands, commands)} // the same in any order
		}
	}
	return c
}

// sessionKey names a session.
type sessionKey struct {
	fleet   *hub.Fleet
	session string
}
