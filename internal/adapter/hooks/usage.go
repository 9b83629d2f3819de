package hooks

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Beyond each of these limits, the oldest entry is forgotten.
const (
	maxEarlyUsage = 1024
	maxThreads    = 64 // per session
)

const (
	// earlyUsageWait is how long usage waits for the first hook of its session.
	earlyUsageWait = 10 * time.Minute
	// unnamedUsageWait is how long it waits if it counts anyway. Codex runs a prompt's
	// hook before it asks the model, so the wait only covers a hook that is in transit.
	unnamedUsageWait = 5 * time.Second
)

// Usage is what one request to a model has used, by the tool's telemetry.
type Usage struct {
	ID      string          `json:"id"`      // the same in a retried export
	Session string          `json:"session"` // the tool's ID of a session, or of another of its threads
	Subject string          `json:"subject,omitempty"`
	Time    time.Time       `json:"time"`
	Data    json.RawMessage `json:"data"` // an object without content
	// Received is when usage began to wait for its session. It is zero in new usage.
	Received time.Time `json:"received"`
}

// UsageCounts counts the requests whose usage has arrived, each once.
type UsageCounts struct {
	Added     int64     `json:"added"`     // to a session
	Unmatched int64     `json:"unmatched"` // no hook has named their session so far
	Last      time.Time `json:"last,omitzero"`
}

// meter is a Mapper's state for usage.
type meter struct {
	counts UsageCounts
	early  []Usage // oldest first
}

// AddUsage adds usage to the sessions that hooks have started, also to those that
// have ended (HOOK-6). Other usage waits for its session. The caller leaves out what
// it has published before.
func (m *Mapper) AddUsage(list []Usage, now time.Time) Result {
	c := &call{mapper: m, now: now}
	seen := map[string]bool{}
	for _, u := range m.meter.early {
		seen[u.ID] = true
	}
	for _, u := range list {
		u.Received = cmp.Or(u.Received, now)
		if seen[u.ID] || m.isDropped(u, now) {
			continue
		}
		seen[u.ID], m.meter.counts.Last = true, u.Received
		c.session = m.sessionOfThread(u.Session, u.Time)
		if c.session != nil {
			c.emitUsage(u)
		} else {
			m.meter.counts.Unmatched++
			m.meter.early = appendBounded(m.meter.early, u, maxEarlyUsage)
		}
	}
	return c.result
}

// isDropped reports whether usage has waited in vain for its session.
func (m *Mapper) isDropped(u Usage, now time.Time) bool {
	return now.Sub(u.Received) > earlyUsageWait && !m.countsUnnamed()
}

// countsUnnamed reports whether a thread counts although no hook names it. Codex uses
// such threads for chores, as for a window's title. With hooks only in some projects,
// a thread may belong to one that the user does not publish.
func (m *Mapper) countsUnnamed() bool {
	return m.tool == codex && m.options.HooksEverywhere != nil && m.options.HooksEverywhere()
}

// AddUnnamedUsage adds the usage of the threads that no hook has named in time. Their
// telemetry names neither a parent nor a folder, so they share one session a day.
func (m *Mapper) AddUnnamedUsage(now time.Time) Result {
	isDue := func(u Usage) bool { return now.Sub(u.Received) >= unnamedUsageWait }
	if !slices.ContainsFunc(m.meter.early, isDue) {
		return Result{}
	}
	if !m.countsUnnamed() {
		m.meter.early = slices.DeleteFunc(m.meter.early, func(u Usage) bool { return now.Sub(u.Received) > earlyUsageWait })
		return Result{}
	}
	c := &call{mapper: m, now: now, sessionID: "unnamed threads " + now.UTC().Format(time.DateOnly)}
	c.findSession()
	if c.session.Started.IsZero() {
		c.session.ID = "other-" + m.options.NewID() // other machines have one for the same day
		c.startSession(object{"label": "Other requests of " + m.tool.Title})
	}
	for _, u := range m.meter.early {
		if isDue(u) {
			m.meter.counts.Unmatched--
			c.emitUsage(u)
		}
	}
	m.meter.early = slices.DeleteFunc(m.meter.early, isDue)
	c.endSession("normal") // nobody can steer it, and later usage is still added
	return c.result
}

// UsageCounts returns the counts since the Mapper was made.
func (m *Mapper) UsageCounts() UsageCounts { return m.meter.counts }

// EarlyUsage returns the usage that waits for its session, borrowed until the next call.
// To restore it, pass it to AddUsage.
func (m *Mapper) EarlyUsage() []Usage { return m.meter.early }

// sessionOfThread returns the started session with this ID or this thread, or nil.
func (m *Mapper) sessionOfThread(id string, t time.Time) *session {
	if s := m.sessionAt(id, t); s != nil {
		return s
	}
	for _, s := range m.sessions {
		if slices.Contains(s.Threads, id) {
			return s
		}
	}
	return nil
}

// settleUsage follows a hook. It notes the hook's subagent, and adds the usage that
// has waited for either.
func (c *call) settleUsage() {
	s := c.session
	m := &c.mapper.meter
	subagent := c.subagent()
	if s.Started.IsZero() {
		return
	}
	if c.mapper.tool.subagentThreads && subagent != "" {
		c.addThread(subagent)
	}
	m.early = slices.DeleteFunc(m.early, func(u Usage) bool {
		if c.mapper.isDropped(u, c.now) {
			return true
		}
		if u.Session != s.toolID(c.sessionID) && u.Session != subagent && !slices.Contains(s.Threads, u.Session) {
			return false
		}
		m.counts.Unmatched--
		c.emitUsage(u)
		return true
	})
}

// addThread makes the usage of a thread count for the session.
func (c *call) addThread(id string) {
	if s := c.session; !slices.Contains(s.Threads, id) {
		s.Threads = appendBounded(s.Threads, id, maxThreads)
		c.result.Changed = true
	}
}

func (c *call) emitUsage(u Usage) {
	var data object
	_ = json.Unmarshal(u.Data, &data) // anything else is an event without data
	d := c.emit(aep.TypeUsage, u.Subject, data)
	d.ID = u.ID
	d.Time = u.Time
	d.Run = c.session.runAt(u.Time).ID
	d.Metadata = paths(data, "")
	c.mapper.meter.counts.Added++
}

// runAt returns the latest run that had started at t, or the zero run. Exports
// are seconds late, so that is often not the open one.
func (s *session) runAt(t time.Time) run {
	if s.Run.ID != "" && !t.Before(s.Run.Started) {
		return s.Run
	}
	for _, r := range slices.Backward(s.pastRuns) {
		if !t.Before(r.Started) {
			return r
		}
	}
	return run{}
}

// paths returns the dotted paths of all members.
func paths(o object, prefix string) (list []string) {
	for name, value := range o {
		inner, _ := value.(object)
		list = append(append(list, prefix+name), paths(inner, prefix+name+".")...)
	}
	return list
}
