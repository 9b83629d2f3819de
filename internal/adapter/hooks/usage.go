package hooks

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Beyond each of these limits, the oldest entry is forgotten.
const (
	maxEarlyUsage = 1024
	maxSeenUsage  = 1024 // two full exports; a retry follows within seconds
	maxThreads    = 64   // per session
)

// earlyUsageWait is how long usage waits for the first hook of its session.
const earlyUsageWait = 10 * time.Minute

// Usage is what one request to a model has used, by the tool's telemetry.
type Usage struct {
	ID      string // the same in a retried export
	Session string // the tool's ID of a session, or of one of its subagents
	Subject string
	Time    time.Time
	Data    []byte // a JSON object without content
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
	seen   []string // IDs, oldest first
	early  []earlyUsage
}

type earlyUsage struct {
	Usage
	received time.Time
}

// AddUsage adds usage to the sessions that hooks have started, also to those that
// have ended (HOOK-6). Other usage waits for its session.
func (m *Mapper) AddUsage(list []Usage, now time.Time) Result {
	c := &call{mapper: m, now: now}
	for _, u := range list {
		if slices.Contains(m.meter.seen, u.ID) {
			continue
		}
		m.meter.seen = appendBounded(m.meter.seen, u.ID, maxSeenUsage)
		m.meter.counts.Last = now
		if c.session = m.sessionOfThread(u.Session, u.Time); c.session != nil {
			c.emitUsage(u)
		} else {
			m.meter.counts.Unmatched++
			m.meter.early = appendBounded(m.meter.early, earlyUsage{u, now}, maxEarlyUsage)
		}
	}
	return c.result
}

// UsageCounts returns the counts since the Mapper was made.
func (m *Mapper) UsageCounts() UsageCounts { return m.meter.counts }

// SeenUsage returns the IDs of the latest usage, borrowed until the next call.
func (m *Mapper) SeenUsage() []string { return m.meter.seen }

// RestoreSeenUsage makes a new Mapper ignore the usage that another has seen.
func (m *Mapper) RestoreSeenUsage(ids []string) { m.meter.seen = ids[max(0, len(ids)-maxSeenUsage):] }

// sessionOfThread returns the started session with this ID or this subagent, or nil.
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
	s, m, subagent := c.session, &c.mapper.meter, c.subagent()
	if s.Started.IsZero() {
		return
	}
	if c.mapper.tool.subagentThreads && subagent != "" && !slices.Contains(s.Threads, subagent) {
		s.Threads, c.result.Changed = appendBounded(s.Threads, subagent, maxThreads), true
	}
	m.early = slices.DeleteFunc(m.early, func(u earlyUsage) bool {
		if c.now.Sub(u.received) > earlyUsageWait {
			return true
		}
		if u.Session != s.toolID(c.sessionID) && u.Session != subagent {
			return false
		}
		m.counts.Unmatched--
		c.emitUsage(u.Usage)
		return true
	})
}

func (c *call) emitUsage(u Usage) {
	var data object
	_ = json.Unmarshal(u.Data, &data) // anything else is an event without data
	d := c.emit(aep.TypeUsage, u.Subject, data)
	d.ID, d.Time, d.Run, d.Metadata = u.ID, u.Time, c.session.runAt(u.Time).ID, paths(data, "")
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
