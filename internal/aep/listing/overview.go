package listing

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Overview describes the fleets' buffers and summaries for operators. Any goroutine.
type Overview struct{ hub *hub.Hub }

// NewOverview returns the overview of a node.
func NewOverview(h *hub.Hub) Overview { return Overview{h} }

// SummaryBytes estimates the memory of the sessions' summaries. Any goroutine.
func (o Overview) SummaryBytes() int64 { return o.hub.Summaries.Bytes() }

// SessionLimit returns the sum of the fleets' session limits. Any goroutine.
func (o Overview) SessionLimit() (sessions int) {
	for _, f := range o.hub.All() {
		sessions += f.Buffers.SessionLimit()
	}
	return sessions
}

// OrdinarySessions returns how many sessions count against SessionLimit (R5023). Any goroutine.
func (o Overview) OrdinarySessions() (sessions int) {
	for _, f := range o.hub.All() {
		sessions += f.Buffers.OrdinarySessions()
	}
	return sessions
}

// Buffered returns what the session buffers of all fleets hold. Any goroutine.
func (o Overview) Buffered() (sessions int, events, bytes int64) {
	for _, f := range o.hub.All() {
		sessions += f.Buffers.Sessions()
		events += f.Buffers.Events()
		bytes += f.Buffers.Bytes()
	}
	return sessions, events, bytes
}

// BufferLimit returns the sum of the fleets' byte limits. Any goroutine.
func (o Overview) BufferLimit() (bytes int64) {
	for _, f := range o.hub.All() {
		bytes += f.Buffers.ByteLimit()
	}
	return bytes
}

// sourceSamples bounds the entries that TopSource looks at.
const sourceSamples = 1024

// Source is an agent and its busiest session, with their shares of some ingested
// bytes.
type Source struct {
	Fleet, Agent, Session string
	Share, SessionShare   float64
}

// TopSource estimates, by sampling, which agent wrote the most bytes of the in-memory log from
// position from on. Share is 0 if there are no such bytes. Any goroutine.
func (o Overview) TopSource(from stream.Pos) Source {
	type key struct {
		fleet          entry.FleetKey
		agent, session string // no session stands for all of the agent's
	}
	log := o.hub.Events
	from = max(from, log.Oldest())
	count := log.Next() - from
	bytes := map[key]float64{}
	total := 0.0
	top := key{}
	for i := range min(count, sourceSamples) {
		// Sample with a large prime stride. A small one could keep hitting the same session
		// when sessions publish in rotation.
		e, err := log.At(from + i*2654435761%count)
		if err != nil || e.Session == "" || !e.Sequenced { // not in a buffer
			continue
		}
		event, fleet := entry.Unwrap(e.Event)
		k := key{fleet, event.Agent(), ""}
		bytes[key{fleet, k.agent, e.Session}] += float64(e.SizeBytes)
		total += float64(e.SizeBytes)
		bytes[k] += float64(e.SizeBytes)
		if bytes[k] > bytes[top] {
			top = k
		}
	}
	source := Source{Agent: top.agent, Share: bytes[top] / max(total, 1)}
	for k, n := range bytes {
		if k != top && k.fleet == top.fleet && k.agent == top.agent && n/total > source.SessionShare {
			source.Session, source.SessionShare = k.session, n/total
		}
	}
	for _, f := range o.hub.All() {
		if f.Key == top.fleet {
			source.Fleet = f.Name
		}
	}
	return source
}

// maxRescanBytes bounds the events that are parsed again to read their time.
const maxRescanBytes = 64 << 10

// RecentSession describes a buffered session for operators.
type RecentSession struct {
	session.Usage
	Fleet string
	// Agent, Type and Time are those of its last event. Time is zero if that event
	// is very large or has no valid time.
	Agent, Type string
	Time        time.Time
}

// RecentSessions returns the n most recently written sessions of a fleet, or of
// all fleets for "", and how many sessions there are. Any goroutine.
func (o Overview) RecentSessions(fleet string, n int) (list []RecentSession, total int) {
	for _, f := range o.hub.FleetsOf(&auth.Grant{Fleet: fleet, AllFleets: fleet == ""}) {
		total += f.Buffers.Sessions()
		for _, u := range f.Buffers.Recent(n) {
			list = append(list, RecentSession{Usage: u, Fleet: f.Name})
		}
		slices.SortFunc(list, func(a, b RecentSession) int { return cmp.Compare(b.Written, a.Written) })
		list = list[:min(len(list), n)]
	}
	var scanner aep.Scanner
	for i := range list {
		r, ev := &list[i], entry.EventOf(list[i].Last)
		r.Agent, r.Type = ev.Agent(), ev.Type()
		if len(ev.Text()) <= maxRescanBytes && scanner.Scan(ev.Text()) == nil {
			at, _ := scanner.StringMember("time")
			r.Time, _ = time.Parse(time.RFC3339, at)
		}
	}
	return list, total
}
