package scenario

import (
	"errors"
	"time"

	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

// meter reads the server's gauges before and after the measured part of a load.
type meter struct {
	server  *server.Server
	scrapes bool // the relay's metrics too

	// These are set for a load that is profiled.
	length  time.Duration
	onBegin func()

	cpu           time.Duration
	peak          int64
	before, after counters
	perScrape     float64 // allocations
	err           error
}

// counters are metrics of the relay.
type counters struct{ mallocs, writes, short float64 }

// mark implements load.Load.OnMeasure. It scrapes outside the CPU measurement.
func (m *meter) mark(begin bool) {
	if begin {
		first := m.scrape()
		m.before = m.scrape()
		m.perScrape = m.before.mallocs - first.mallocs
		if m.onBegin != nil {
			m.onBegin()
		}
		m.cpu = -m.clock()
		return
	}
	m.cpu += m.clock()
	m.after = m.scrape()
	m.peak, _ = m.server.RSSBytes() // clock has reported a server that is gone
}

func (m *meter) clock() time.Duration {
	v, err := m.server.CPUTime()
	m.err = errors.Join(m.err, err)
	return v
}

func (m *meter) scrape() counters {
	if !m.scrapes {
		return counters{}
	}
	page, err := m.server.Page("/metrics")
	if err != nil {
		m.err = errors.Join(m.err, err)
		return counters{}
	}
	read := func(name string) float64 {
		v, err := process.MetricIn(page, name)
		m.err = errors.Join(m.err, err)
		return v
	}
	return counters{read("go_memstats_mallocs_total"), read("sluice_writes_total"), read("sluice_short_writes_total")}
}

// fill copies the readings into res, relative to its deliveries.
func (m *meter) fill(res *Result) {
	res.ServerCPU, res.PeakRSSBytes = m.cpu, m.peak
	if !m.scrapes || res.Deliveries == 0 {
		return
	}
	// The cost of a scrape varies, so clamp the difference at zero.
	allocs := max(m.after.mallocs-m.before.mallocs-m.perScrape, 0) / float64(res.Deliveries)
	res.AllocsPerDelivery = &allocs
	writes := m.after.writes - m.before.writes
	res.Extra = map[string]float64{extraPerWrite: float64(res.Deliveries) / max(writes, 1)}
	if short := m.after.short - m.before.short; short > 0 {
		res.Extra[extraShortWrites] = 100 * short / max(writes, 1)
	}
}
