package summary

import (
	"strconv"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// This file is the stored format of a summary, history.CheckpointVersion. A change to it
// needs a new version and a migration.

// stored is a summary apart from its table.
type stored struct {
	*summary
	source      string // its emitter's
	heardMillis int64
}

func (m *summary) encode() []byte {
	s := stored{m, m.emitter.source, m.emitter.millis}
	return fields.Write(history.CheckpointVersion, s.describe)
}

func decode(session string, data []byte) (stored, error) {
	s := stored{summary: newSummary(session)}
	err := fields.Read(data, history.CheckpointVersion, s.describe)
	if err == nil && s.work != nil {
		s.work.measure()
	}
	return s, err
}

func (s *stored) describe(c *fields.Codec) {
	m := s.summary
	fields.Text(c, &s.source)
	fields.Number(c, &s.heardMillis)

	fields.Text(c, &m.common)
	c.Require(m.common.IsValid())
	fields.Text(c, &m.agent)
	fields.Number(c, &m.events)
	fields.List(c, &m.seen, func(c *fields.Codec, r *seenRange) {
		describePosition(c, &r.from)
		describePosition(c, &r.to)
	})
	c.Require(len(m.seen) > 0 && m.events > 0)
	describePlace(c, &m.last)
	describePlace(c, &m.written)
	fields.Number(c, &m.millis)
	fields.Number(c, &m.since)
	fields.Number(c, &m.keptMillis)
	c.Bool(&m.suspect)
	c.Bool(&m.began)
	m.Extent.describe(c)

	describePosition(c, &m.endedAt)
	describePosition(c, &m.latest)
	fields.Optional(c, &m.work, describeWork)
	for _, fact := range []*string{&m.project, &m.host, &m.person, &m.label, &m.parent} {
		fields.Text(c, fact)
	}
	describeLevel(c, &m.labelLevel)
	fields.Optional(c, &m.ledger, describeLedger)
	// Older records end before any of these groups.
	if c.Tail(true) {
		fields.Text(c, &m.owner)
	}
	if c.Tail(true) {
		fields.Text(c, &m.title)
		describeLevel(c, &m.titleLevel)
		fields.Number(c, &m.started)
		m.facts.lastRun.describe(c)
	}
	if c.Tail(true) {
		fields.Text(c, &m.model)
		switch {
		case m.ledger == nil:
		case m.origin.reports:
			fields.List(c, &m.ledger.unpaired, describeEntry)
		default:
			fields.List(c, &m.ledger.models, describeRunModel)
		}
	}
}

// describeLevel stores metadata as none, under which a row shows its label or title to the
// same readers. A stored metadata may also stand for an event without capture, so it is
// read as full (R1107).
func describeLevel(c *fields.Codec, level *aep.Level) {
	stored := *level
	if stored == aep.LevelMetadata {
		stored = aep.LevelNone
	}
	fields.Number(c, &stored)
	if !c.Reading() {
		return
	}
	if stored == aep.LevelMetadata {
		stored = aep.LevelFull
	}
	*level = stored
}

func describeEntry(c *fields.Codec, e *usage.Entry) {
	fields.Number(c, &e.Day)
	for i := range e.Names {
		fields.Text(c, &e.Names[i])
	}
	e.Amounts.Describe(c)
}

// describeRunModel stores a run's model as an entry without amounts, because 1.13 refuses a
// record with more fields. That release keeps the list, but uses only an OpenTelemetry session's.
func describeRunModel(c *fields.Codec, r *runModel) {
	e := usage.Entry{Names: usage.Names{usage.Agent: strconv.FormatUint(r.key, 36), usage.Model: r.model}}
	describeEntry(c, &e)
	if c.Reading() {
		key, err := strconv.ParseUint(e.Names[usage.Agent], 36, 64)
		c.Require(err == nil)
		*r = runModel{key, e.Names[usage.Model]}
	}
}

func describePosition(c *fields.Codec, at *stream.Sequence) {
	fields.Number(c, &at.Epoch)
	fields.Number(c, &at.Seq)
}

func describePlace(c *fields.Codec, at *Place) {
	fields.Number(c, &at.Batch)
	fields.Number(c, &at.Index)
}

func (x *Extent) describe(c *fields.Codec) {
	fields.Number(c, &x.First)
	fields.Number(c, &x.Forgotten)
	fields.List(c, &x.zones, fields.Number)
	fields.List(c, &x.late, func(c *fields.Codec, r *batchRange) {
		fields.Number(c, &r.from)
		fields.Number(c, &r.to)
	})
}

func describeWork(c *fields.Codec, w *work) {
	fields.List(c, &w.questions, describeBoundary)
	fields.List(c, &w.runs, describeBoundary)
	w.describeClosings(c)
	fields.List(c, &w.tools, describeBoundary)
	c.Hash(&w.lastRun)
	for _, at := range []*stream.Sequence{&w.runEnded, &w.paused, &w.unpaused, &w.settled} {
		describePosition(c, at)
	}
}

func describeBoundary(c *fields.Codec, m *boundary) {
	describePosition(c, &m.at)
	c.Hash(&m.key)
	c.Hash(&m.run)
	fields.Text(c, &m.name)
	var text []byte
	if m.event != nil {
		text = m.event.Text()
	}
	fields.Text(c, &text)
	if c.Reading() && len(text) > 0 {
		var scanner aep.Scanner
		err := scanner.Scan(text)
		if err == nil {
			m.event, err = scanner.Event()
		}
		c.Require(err == nil)
	}
}

func describeLedger(c *fields.Codec, l *ledger) {
	describeAmounts(c, &l.amounts)
	fields.Text(c, &l.currency)
	fields.List(c, &l.runs, func(c *fields.Codec, r *runUsage) {
		c.Hash(&r.key)
		describeAmounts(c, &r.parts)
		describeAmounts(c, &r.total)
	})
}

func describeAmounts(c *fields.Codec, a *amounts) {
	for i := range a {
		fields.Number(c, &a[i])
	}
}

// DescribeState reads or writes what a checkpoint stores of the set itself: its latest loss.
func (s *Set) DescribeState(c *fields.Codec) {
	lost := *s.loss.Load()
	describePlace(c, &lost.at)
	fields.Number(c, &lost.millis)
	if c.Reading() {
		s.loss.Store(&lost)
	}
}

// DescribeState reads or writes what a checkpoint stores of the table besides its summaries:
// the latest write to a summary that it has dropped.
func (t *Table) DescribeState(c *fields.Codec) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fields.Number(c, &t.forgottenBatch)
	fields.Number(c, &t.forgottenMillis)
}
