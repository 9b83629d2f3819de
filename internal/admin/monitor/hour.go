package monitor

import (
	"fmt"
	"math"
	"os"
	"runtime/metrics"
	"slices"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/internal/admin/lasthour"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// maxLoopSeries bounds the series of the loops' busy time. With more loops, a
// series shows the busiest of several.
const maxLoopSeries = 64

// Hour implements admin.HourSource. It waits for no loop.
func (m *Monitor) Hour(since int64) adminapi.Hour {
	m.redactErased(time.Now())
	h := m.hour.Since(time.Now(), since)
	h.Started = m.Started.UnixMilli()
	slices.SortStableFunc(h.Series, func(a, b adminapi.Series) int { return plotRank(a) - plotRank(b) })
	return h
}

func plotRank(s adminapi.Series) int {
	return slices.IndexFunc(report.Plots, func(p report.Plot) bool { return p.Title == s.Plot })
}

// Note records a notable moment. text must hold no secret or payload.
func (m *Monitor) Note(kind, text string) { m.noteFleet("", kind, text) }

// noteFleet is Note for a text that names something of a fleet.
func (m *Monitor) noteFleet(fleet, kind, text string) { m.hour.Note(time.Now(), fleet, kind, text) }

// sampler records the last hour. It reads counters, never a disk, and visits all
// connections only to explain a rise of their input. Owned by its goroutine.
type sampler struct {
	*report.Sampler
	m      *Monitor
	probes []*loopProbe
	statm  *os.File // kept open, since descriptors may run out; nil without /proc

	memoryFrom []report.Point // the sample before the current rise of the process
}

// StartSampling takes the first sample, and goes on until the relay has stopped.
// Call it before the loops run.
func (m *Monitor) StartSampling() {
	s := &sampler{Sampler: report.NewSampler(m.noteFleet), m: m}
	s.statm, _ = os.Open("/proc/self/statm") // processMemory has a fallback
	for _, l := range m.loops {
		s.probes = append(s.probes, &loopProbe{m: m, loop: l, answer: make(chan loopReading, 1)})
	}
	m.Note("start", "The relay started, version "+m.Version+".")
	s.sample()
	go func() {
		m.Every(lasthour.Interval, s.sample)
		_ = s.statm.Close() // only read
	}()
}

func (s *sampler) sample() {
	if time.Since(s.Now) < lasthour.Interval/2 {
		return // the previous tick was late; rates would be noise
	}
	s.Begin(time.Now())
	loops := s.readLoops()
	s.sampleShared(&loops)
	s.sampleLoops()
	for i, source := range s.m.Sources {
		if source.Sample != nil {
			source.Sample(s.Sampler, &loops.loads[i])
		}
	}
	s.sampleProcess()
	s.m.hour.Add(time.Now(), s.Points)
	s.m.redactErased(time.Now())
}

// sampleShared records what all surfaces share.
func (s *sampler) sampleShared(loops *loopReading) {
	conns := s.m.Server.Conns()
	s.Put(report.PlotConns, "all", "all", float64(conns), int64(s.m.Server.Limits().Conns))
	s.noteConnections(conns)
	s.Rate(report.PlotSent, "all", "all surfaces", loops.SentBytes)
	s.Put(report.PlotDelay, "longest", "longest, of those that keep up", loops.delay.Seconds(), 0)
	input := s.m.Input.UsedBytes()
	s.Put(report.PlotMemory, "input", "unfinished input", float64(input), s.m.InputLimit)
	s.noteInput(input)
}

func (s *sampler) sampleLoops() {
	for group := range slices.Chunk(s.probes, (len(s.probes)+maxLoopSeries-1)/maxLoopSeries) {
		busy := 0.0
		for _, p := range group {
			busy = max(busy, p.busy)
			s.noteStuck(p)
		}
		name := strconv.Itoa(group[0].id())
		if last := len(group) - 1; last > 0 {
			name += "-" + strconv.Itoa(group[last].id())
		}
		s.Put(report.PlotBusy, name, "loop "+name, busy, 1)
	}
}

// sampleProcess comes last, because the other series explain it.
func (s *sampler) sampleProcess() {
	resident, held, limit := s.processMemory()
	s.Put(report.PlotProcess, "resident", "resident", float64(resident), 0)
	s.Put(report.PlotProcess, "runtime", "Go runtime", float64(held), limit)
	s.noteMemory(resident)
}

// processMemory returns the resident size, the part that the Go runtime holds,
// and the limit of that part, 0 for none.
func (s *sampler) processMemory() (resident, held, limit int64) {
	m := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}, {Name: "/gc/gomemlimit:bytes"},
	}
	metrics.Read(m)
	held = int64(m[0].Value.Uint64() - m[1].Value.Uint64())
	if n := m[2].Value.Uint64(); n < math.MaxInt64 {
		limit = int64(n)
	}
	var text [128]byte
	var size, pages int64
	n, _ := s.statm.ReadAt(text[:], 0) // a failed read fails the scan
	if _, err := fmt.Sscan(string(text[:n]), &size, &pages); err != nil {
		return held, held, limit
	}
	return pages * int64(os.Getpagesize()), held, limit
}
