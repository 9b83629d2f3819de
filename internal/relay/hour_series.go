package relay

import (
	"slices"
	"strconv"

	"github.com/sluice-relay/sluice/internal/admin/lasthour"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

// plot is a group of series. A series' ID is that of its plot, a dot and a name.
type plot struct {
	id, title string
	unit      adminapi.Unit
}

var (
	plotEvents     = plot{"events", "Events in", adminapi.PerSecond}
	plotDeliveries = plot{"deliveries", "Deliveries", adminapi.PerSecond}
	plotSent       = plot{"sent", "Bytes out", adminapi.BytesPerSecond}
	plotConns      = plot{"connections", "Connections", adminapi.Count}
	plotDelay      = plot{"delay", "Ingest to last consumer", adminapi.Seconds}
	plotLag        = plot{"lag", "Largest lag, in events", adminapi.Count}
	plotBehind     = plot{"behind", "Consumers behind", adminapi.Count}
	plotMemory     = plot{"memory", "Memory by holder", adminapi.Bytes}
	plotProcess    = plot{"process", "Process memory", adminapi.Bytes}
	plotQueues     = plot{"queue", "Memory waiting for a store", adminapi.Bytes}
	plotBusy       = plot{"busy", "Loop busy time", adminapi.Ratio}
	plotCommits    = plot{"commits", "Store commits", adminapi.PerSecond}
	plotCommitTime = plot{"commit_time", "Longest commit", adminapi.Seconds}

	// plots has the order in which they are shown.
	plots = []plot{
		plotEvents, plotDeliveries, plotSent, plotConns, plotDelay, plotLag, plotBehind,
		plotProcess, plotMemory, plotQueues, plotBusy, plotCommits, plotCommitTime,
	}
)

func plotRank(s adminapi.Series) int {
	return slices.IndexFunc(plots, func(p plot) bool { return p.title == s.Plot })
}

// maxLoopSeries bounds the series of plotBusy. With more loops, a series shows
// the busiest of several.
const maxLoopSeries = 64

func (s *sampler) put(p plot, name, label string, value float64, bound int64) {
	s.points = append(s.points, lasthour.Point{Value: value, Series: adminapi.Series{
		ID: p.id + "." + name, Plot: p.title, Label: label, Unit: p.unit, Bound: float64(bound),
	}})
}

// growth returns how much a counter has grown since the previous sample.
func (s *sampler) growth(id string, total int64) int64 {
	before := s.totals[id]
	s.totals[id] = total
	return total - before
}

// rate records a counter's growth per second.
func (s *sampler) rate(p plot, name, label string, total int64) {
	perSecond := 0.0
	if n := s.growth(p.id+"."+name, total); s.elapsed > 0 {
		perSecond = float64(n) / s.elapsed.Seconds()
	}
	s.put(p, name, label, perSecond, 0)
}

// holder records memory that has a bound, and notes when it rises.
func (s *sampler) holder(p plot, name, label string, used, limit int64) {
	s.put(p, name, label, float64(used), limit)
	if from, ok := s.rose(p.id+"."+name, used, holderStep); ok {
		s.r.note("memory", riseText("Memory for the "+holderName(p.title, label), from, used))
	}
}

func (s *sampler) lag(surface string, l *lagReading) {
	s.put(plotLag, surface, surface, float64(l.events), 0)
	s.put(plotBehind, surface, surface, float64(l.count), 0)
}

func (s *sampler) store(name string, l sqldb.Load) {
	s.rate(plotCommits, name, name, int64(l.Commits))
	s.put(plotCommitTime, name, name, l.LongestCommit.Seconds(), 0)
	s.noteCommit(name, l.LongestCommit)
	if l.QueueLimit > 0 {
		s.holder(plotQueues, name, name, l.QueuedBytes, l.QueueLimit)
	}
}

// sampleShared records what all surfaces share.
func (s *sampler) sampleShared(loops *loopReading) {
	conns := s.r.server.Conns()
	s.put(plotConns, "all", "all", float64(conns), int64(s.r.server.Limits().Conns))
	s.noteConnections(conns)
	s.rate(plotSent, "all", "all surfaces", loops.SentBytes)
	s.put(plotDelay, "longest", "longest, of those that keep up", loops.delay.Seconds(), 0)
	input := s.r.budget.UsedBytes()
	s.put(plotMemory, "input", "unfinished input", float64(input), heldBytes)
	s.noteInput(input)
}

func (s *sampler) sampleAEP(loops *loopReading) {
	r := s.r
	counts, counters := r.surface.Counts(), r.surface.Counters()
	s.rate(plotEvents, "aep", "aep", counters.EventsIn)
	s.rate(plotEvents, "refused", "aep refused", counters.EventsRefused)
	s.rate(plotDeliveries, "aep", "aep", loops.deliveries)
	s.rate(plotDeliveries, "shed", "aep shed", loops.shed)
	s.put(plotConns, "aep", "aep", float64(counts.Streams+counts.Connections), 0)
	s.lag("aep", &loops.aep)
	s.noteBacklog(&loops.aep)
	for reason, total := range counters.Cuts {
		s.noteCuts("aep", reason, total)
	}

	sessions, _, buffered := r.surface.Buffered()
	s.put(plotMemory, "buffers", "session buffers", float64(buffered), r.surface.BufferLimit())
	s.noteBuffers(sessions, buffered)
	s.holder(plotMemory, "window", "live window", r.events.HeldBytes(), windowBytes)
	s.put(plotMemory, "backlog", "largest backlog", float64(loops.aep.worst.queuedBytes), r.workers[0].Set().Limits().HardBytes)
}

func (s *sampler) sampleLoops() {
	for group := range slices.Chunk(s.probes, (len(s.probes)+maxLoopSeries-1)/maxLoopSeries) {
		busy := 0.0
		for _, p := range group {
			busy = max(busy, p.busy)
			s.noteStuck(p)
		}
		name := strconv.Itoa(group[0].w.Loop().ID)
		if last := len(group) - 1; last > 0 {
			name += "-" + strconv.Itoa(group[last].w.Loop().ID)
		}
		s.put(plotBusy, name, "loop "+name, busy, 1)
	}
}

func (s *sampler) sampleAEPWS(loops *loopReading) {
	const name = "aepws"
	a := s.r.aepws
	if a == nil {
		return
	}
	c, load := a.surface.Counters(), a.log.TakeLoad()
	s.rate(plotEvents, name, name, int64(load.Events))
	s.rate(plotDeliveries, name, name, c.Deliveries.Delivered)
	s.put(plotConns, name, name, float64(c.Connections), 0)
	s.lag(name, &loops.aepws)
	s.noteLag(name, &loops.aepws)
	s.noteCuts(name, "too slow", c.Deliveries.TooSlow+c.Stalled)
	used, limit := a.surface.TailBytes()
	s.holder(plotMemory, name, "aepws window", used, limit)
	s.store(name, load)
	used, limit = a.surface.BusyBytes()
	s.holder(plotQueues, "aepws_overflow", "aepws overflow", used, limit)
}

func (s *sampler) sampleFirehose(loops *loopReading) {
	const name = "firehose"
	f := s.r.firehose
	if f == nil {
		return
	}
	c := f.surface.Counters()
	s.rate(plotEvents, name, name, int64(f.ring.Next()))
	s.rate(plotDeliveries, name, name, loops.frames)
	s.put(plotConns, name, name, float64(c.Consumers), 0)
	s.lag(name, &loops.firehose)
	s.noteLag(name, &loops.firehose)
	s.noteCuts(name, "too slow", c.TooSlow+c.Stalled)
	_, used := f.ring.Held()
	// The ring doubles for consumers that are behind (F31).
	s.holder(plotMemory, name, "firehose frames", used, 2*s.r.cfg.Firehose.ReplayBytes)
	_, used = f.producer.Held()
	s.holder(plotMemory, "firehose_held", "unreleased firehose commits", used, s.r.cfg.Firehose.ReplayBytes)
	s.store(name, f.store.TakeLoad())
}

func (s *sampler) sampleSync() {
	const name = "sync"
	if s.r.sync == nil {
		return
	}
	c, load := s.r.sync.Counters(), s.r.syncStore.TakeLoad()
	s.rate(plotEvents, name, name, int64(load.Events))
	s.rate(plotDeliveries, name, "sync pages", c.Pages)
	s.put(plotConns, name, "sync long polls", float64(c.Waiting), 0)
	used, limit := s.r.sync.LentBytes()
	s.holder(plotMemory, name, "unsent sync answers", used, limit)
	s.store(name, load)
}

func (s *sampler) sampleHistory() {
	h := s.r.history.Load()
	if h == nil {
		return
	}
	stats := h.journal.Stats()
	s.store("history", sqldb.Load{
		Commits: uint64(stats.Batches), LongestCommit: max(h.journal.TakeLongestCommit(), stats.StalledFor),
		QueuedBytes: stats.WaitingBytes, QueueLimit: history.DefaultBudgetBytes,
	})
}

// sampleProcess comes last, because the other series explain it.
func (s *sampler) sampleProcess() {
	resident, held, limit := s.processMemory()
	s.put(plotProcess, "resident", "resident", float64(resident), 0)
	s.put(plotProcess, "runtime", "Go runtime", float64(held), limit)
	s.noteMemory(resident)
}
