package summary

import (
	"strings"
	"time"
	"unsafe"

	"github.com/sluice-relay/sluice/codec/aep"
)

// heardFor is how long a source counts as alive after an event: three of the protocol's usual
// heartbeat intervals (R1102).
const heardFor = 90 * time.Second

// emitterOverhead is an emitter's share of its map.
const emitterOverhead = 48

// emitter records when one source of events was last heard from. Its sessions share it, and it
// is removed with the last summary that refers to it, which bounds the number of emitters.
// Guarded by its table's mu.
type emitter struct {
	source   string
	millis   int64 // of its latest event
	sessions int
}

func (em *emitter) heard(now int64) bool { return now-em.millis < heardFor.Milliseconds() }

func (em *emitter) bytes() int64 {
	return int64(int(unsafe.Sizeof(*em)) + emitterOverhead + len(em.source))
}

func sourceOf(ev *aep.Event) string {
	source := ev.Source()
	return source[:min(len(source), maxFactBytes)]
}

// Hear notes an event that belongs to no session, such as a heartbeat.
func (t *Table) Hear(ev *aep.Event, millis int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.hearLocked(ev, millis)
}

func (t *Table) hearLocked(ev *aep.Event, millis int64) {
	if em := t.emitters[sourceOf(ev)]; em != nil {
		em.millis = max(em.millis, millis)
	}
}

// hearSessionLocked records that the source of ev, an event of m's session, was alive at millis. If
// ev is the session's latest event, m is linked to that source's emitter (the record of when the
// source was last heard from). It returns by how many bytes the table's emitters have grown.
func (t *Table) hearSessionLocked(m *summary, ev *aep.Event, latest bool, millis int64) (growth int64) {
	if source := sourceOf(ev); m.emitter == nil || m.emitter.source != source {
		m.learnHost(ev, latest)
		if !latest {
			t.hearLocked(ev, millis)
			return 0
		}
		growth = t.attachLocked(m, source)
	}
	m.emitter.millis = max(m.emitter.millis, millis)
	return growth
}

// attachLocked makes a source m's emitter, and returns by how many bytes the emitters have grown.
func (t *Table) attachLocked(m *summary, source string) (growth int64) {
	growth = -t.releaseLocked(m.emitter)
	if m.emitter = t.emitters[source]; m.emitter == nil {
		m.emitter = &emitter{source: strings.Clone(source)}
		t.emitters[m.emitter.source] = m.emitter
		growth += m.emitter.bytes()
	}
	m.emitter.sessions++
	return growth
}

// releaseLocked ends a reference to em, which may be nil, and returns the bytes freed.
func (t *Table) releaseLocked(em *emitter) int64 {
	if em == nil {
		return 0
	}
	em.sessions--
	if em.sessions > 0 {
		return 0
	}
	delete(t.emitters, em.source)
	return em.bytes()
}
