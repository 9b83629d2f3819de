package access

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	bufferEvents = 3
	maxSessions  = 3
	// maxEvictions keeps a fleet clear of the exception in R164.
	maxEvictions = 7
	// secret is in a payload member that any down-leveling removes.
	secret = "SECRET"
)

var levels = []string{"none", "metadata", "redacted", "full"}

type event struct {
	relaytest.Event
	serial    int // unique, ascending; sent as an attribute
	fleet     *fleet
	owner     string // its attribute sluiceowner: forged until it is accepted
	holder    string // likewise sluiceholder; see describeHolder
	person    string // its attribute sluiceperson
	exclusive bool
}

// seenAt describes the event as a reader with that ceiling receives it (R242).
func (e *event) seenAt(ceiling int) string {
	if slices.Index(levels, e.Capture) <= ceiling {
		return describeEvent(e.serial, e.owner, e.holder, e.Capture, e.Data != "")
	}
	return describeEvent(e.serial, e.owner, e.holder, levels[min(ceiling, 1)], false)
}

func describeEvent(serial int, owner, holder, level string, payload bool) string {
	return fmt.Sprintf("event %d of %q and %q at %s, payload %t", serial, owner, holder, level, payload)
}

func describeGap(session string, seq int) string {
	return fmt.Sprintf("replay-exhausted %s 0:%d", session, seq)
}

// filter lists the allowed values of attributes.
type filter map[string][]string

func (f filter) allows(name, value string) bool {
	return f[name] == nil || slices.ContainsFunc(f[name], func(want string) bool {
		prefix, wild := strings.CutSuffix(want, "*")
		return value == want || wild && strings.HasPrefix(value, prefix)
	})
}

// owns ignores the attributes that vary within a session.
func (f filter) owns(e *event) bool {
	return f.allows("session", e.Session) && f.allows("agent", e.Agent) && f.allows("source", e.Source)
}

func (f filter) matches(e *event) bool {
	return f.owns(e) && f.allows("type", e.Type) && f.allows("severity", e.Severity)
}

// names reports whether the filter selects every event of the session.
func (f filter) names(session string) bool {
	return len(f) == 0 || len(f) == 1 && slices.Contains(f["session"], session)
}

// view is what a grant allows or a reader asks for.
type view struct {
	filter  filter
	ceiling int // index in levels
}

type grant struct {
	view
	name, token string
	fleet       *fleet
	plain       bool // AEP_TOKEN
	allFleets   bool // that, or a grant with fleet = "*"
	may         []string
	identity
}

func (g *grant) can(right string) bool { return slices.Contains(g.may, right) }
func (g *grant) sees(f *fleet) bool    { return g.allFleets || g.fleet == f }
func (g *grant) filtered() bool        { return len(g.filter) > 0 }
func (g *grant) reads(e *event) bool   { return g.sees(e.fleet) && g.filter.matches(e) }

// selected returns the events that g receives when it asks for v.
func (g *grant) selected(v view, events []*event) []*event {
	return where(events, func(e *event) bool { return g.reads(e) && v.filter.matches(e) })
}

// shown describes the selected events.
func (g *grant) shown(v view, events ...*event) (seen []string) {
	for _, e := range g.selected(v, events) {
		seen = append(seen, e.seenAt(min(g.ceiling, v.ceiling)))
	}
	return seen
}

type session struct {
	held    []*event // empty after an eviction
	floor   int      // R166
	written int      // serial of the last write
}

type fleet struct {
	name      string
	sessions  map[string]*session // including evicted ones
	nextSeq   map[string]uint64
	evictions int
	stored    []*event // all that were ever buffered
	hasOwners bool
	owners    map[string]string // of each session that has had an event; "" for none
	holders   map[string]string // of the exclusive sessions: the subject of their first grant
}

func (f *fleet) held(name string) []*event {
	if s := f.sessions[name]; s != nil {
		return s.held
	}
	return nil
}

func (f *fleet) buffered() []*session {
	return where(slices.Collect(maps.Values(f.sessions)), func(s *session) bool { return s.held != nil })
}

// buffer stores an event as R161 to R166 and R2258 describe.
func (w *world) buffer(e *event) {
	f := e.fleet
	if f.held(e.Session) == nil {
		if all := f.buffered(); len(all) == maxSessions {
			if unclaimed := where(all, func(s *session) bool { return !w.isClaimed(f, s.held[0].Session) }); len(unclaimed) > 0 {
				all = unclaimed
			}
			oldest := slices.MinFunc(all, func(a, b *session) int { return a.written - b.written })
			oldest.floor, oldest.held = int(last(oldest.held).Seq), nil
			f.evictions++
		}
		f.sessions[e.Session] = &session{floor: int(e.Seq) - 1}
	}
	s := f.sessions[e.Session]
	s.written, f.nextSeq[e.Session] = e.serial, e.Seq+1
	if slices.ContainsFunc(s.held, func(o *event) bool { return o.ID == e.ID && o.Source == e.Source }) {
		return
	}
	f.stored = append(f.stored, e)
	if s.held = append(s.held, e); len(s.held) > bufferEvents {
		s.floor, s.held = int(s.held[0].Seq), s.held[1:]
	}
}

// replay describes what g receives for a position. Readers of all fleets may see
// any gap, so theirs are left out.
func (w *world) replay(g *grant, v view, name string, after int) (seen []string) {
	holders := where(w.fleets, func(f *fleet) bool { return g.sees(f) && f.sessions[name] != nil })
	for _, f := range holders {
		later := where(f.held(name), func(e *event) bool { return int(e.Seq) > after || len(holders) > 1 })
		seen = append(seen, g.shown(v, later...)...)
	}
	switch s := g.fleet.sessions[name]; {
	case g.allFleets || after < 0:
	case s == nil || !g.filter.names(name) && !slices.ContainsFunc(s.held, g.reads):
		seen = append(seen, describeGap(name, after+1)) // as for an unknown session
	case after >= s.floor:
		i := slices.IndexFunc(s.held, func(e *event) bool { return int(e.Seq) >= after })
		if w.durable && i >= 0 && int(s.held[i].Seq) > after+1 { // R855
			seen = append(seen, describeGap(name, int(s.held[i].Seq)))
		}
	case s.held == nil:
		seen = append(seen, describeGap(name, s.floor+1))
	default:
		seen = append(seen, describeGap(name, int(s.held[0].Seq)))
	}
	return seen
}

// held returns the buffered events of all fleets, in arrival order.
func (w *world) held() []*event {
	return where(w.history, func(e *event) bool { return slices.Contains(e.fleet.held(e.Session), e) })
}

// knows reports whether g may have learned of a session with this name.
func (w *world) knows(g *grant, name string) bool {
	return slices.ContainsFunc(w.history, func(e *event) bool { return e.Session == name && g.reads(e) })
}

func (w *world) claimants(f *fleet, name string) []*client {
	return where(w.clients, func(c *client) bool { return c.grant.fleet == f && c.holds(name) })
}

func (w *world) isClaimed(f *fleet, name string) bool { return len(w.claimants(f, name)) > 0 }

// covers reports whether f covers a session that c claims (R644).
func (f filter) covers(c *client, name string) bool {
	if held := c.grant.fleet.held(name); held != nil {
		return f.owns(held[0])
	}
	return f.equal(c.grant.filter) || f.ownsClaim(c, name)
}

func (f filter) ownsClaim(c *client, name string) bool {
	return f.owns(&event{Event: relaytest.Event{Session: name, Agent: c.agent}})
}

// equal relies on randomView giving each filter one spelling.
func (f filter) equal(other filter) bool { return maps.EqualFunc(f, other, slices.Equal) }

// mayUse reports whether g may publish and the session is unused or covered (R643).
func (w *world) mayUse(g *grant, name string) bool {
	if held := g.fleet.held(name); held != nil {
		return g.can("publish") && g.filter.owns(held[0])
	}
	return g.can("publish") && !slices.ContainsFunc(w.claimants(g.fleet, name), func(c *client) bool { return !g.filter.covers(c, name) })
}

func (w *world) mayPublish(g *grant, e *event) bool {
	return g.filter.matches(e) && w.mayUse(g, e.Session) && (e.NoSeq || g.actsIn(e.Session) && !g.isTooLate(e))
}

// reaches reports whether g's commands can use a claim of c (R645, R646).
func (g *grant) reaches(c *client, name string) bool {
	covered := g.filter.covers(c, name) && c.grant.filter.covers(c, name)
	if events := c.grant.fleet.evicted(name); !covered && len(events) > 0 {
		covered = g.filter.ownsAll(events) && c.grant.filter.ownsAll(events)
	}
	return c.holds(name) && g.sees(c.grant.fleet) && covered
}

// evicted returns the events of a session that has only a summary.
func (f *fleet) evicted(name string) []*event {
	return where(f.stored, func(e *event) bool { return e.Session == name && f.held(name) == nil })
}

// ownsAll reports whether the events match f, and agree on what it tests (R3200).
func (f filter) ownsAll(events []*event) bool {
	for name, values := range f {
		isCommon := func(value string) bool {
			return !slices.ContainsFunc(events, func(e *event) bool { return !filter{name: {value}}.owns(e) })
		}
		if !slices.ContainsFunc(values, isCommon) {
			return false
		}
	}
	return true
}

// uses reports whether a fleet makes a command for the name ambiguous (R647).
func (f *fleet) uses(name string) bool {
	events := f.evicted(name)
	return f.held(name) != nil || len(events) > 0 && last(events).Type != "session.ended"
}

// claimsShownTo returns the claims of c that g may list (R648).
func (c *client) claimsShownTo(g *grant) []string {
	return where(sessionNames, func(name string) bool {
		if !g.filtered() {
			return c.holds(name) && g.sees(c.grant.fleet)
		}
		held := c.grant.fleet.held(name)
		return g.reaches(c, name) && (g.filter["type"] == nil && g.filter["severity"] == nil || held != nil && g.reads(held[0]))
	})
}

func where[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !keep(v) })
}

func last[T any](list []T) T { return list[len(list)-1] }
