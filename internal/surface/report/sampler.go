package report

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

// Plot is a group of series. A series' ID is that of its plot, a dot and a name.
type Plot struct {
	ID, Title string
	Unit      adminapi.Unit
}

// The plots of the last hour.
var (
	PlotEvents     = Plot{"events", "Events in", adminapi.PerSecond}
	PlotDeliveries = Plot{"deliveries", "Deliveries", adminapi.PerSecond}
	PlotSent       = Plot{"sent", "Bytes out", adminapi.BytesPerSecond}
	PlotConns      = Plot{"connections", "Connections", adminapi.Count}
	PlotDelay      = Plot{"delay", "Ingest to last consumer", adminapi.Seconds}
	PlotLag        = Plot{"lag", "Largest lag, in events", adminapi.Count}
	PlotBehind     = Plot{"behind", "Consumers behind", adminapi.Count}
	PlotCatchUp    = Plot{"catch_up", "Readers catching up", adminapi.Count}
	PlotCatchUpLag = Plot{"catch_up_lag", "Furthest reader's lag", adminapi.Seconds}
	PlotMemory     = Plot{"memory", "Memory by holder", adminapi.Bytes}
	PlotProcess    = Plot{"process", "Process memory", adminapi.Bytes}
	PlotQueues     = Plot{"queue", "Memory waiting for a store", adminapi.Bytes}
	PlotBusy       = Plot{"busy", "Loop busy time", adminapi.Ratio}
	PlotCommits    = Plot{"commits", "Store commits", adminapi.PerSecond}
	PlotCommitTime = Plot{"commit_time", "Longest commit", adminapi.Seconds}
	PlotCommitWait = Plot{"commit_wait", "Commit wait", adminapi.Seconds}
	PlotAdmission  = Plot{"admission", "Admission window, in events", adminapi.Count}
	PlotBottleneck = Plot{"bottleneck", "Bottleneck", adminapi.Count}

	// Plots has the order in which they are shown.
	Plots = []Plot{
		PlotEvents, PlotDeliveries, PlotSent, PlotConns, PlotDelay, PlotLag, PlotBehind, PlotCatchUp, PlotCatchUpLag,
		PlotProcess, PlotMemory, PlotQueues, PlotBusy, PlotCommits, PlotCommitTime, PlotCommitWait, PlotAdmission, PlotBottleneck,
	}
)

// The least growth that is worth a moment.
const (
	HolderStep  = 16 << 20
	BacklogStep = 512 << 10
	SlowStep    = int64(900 * time.Millisecond)
	lagStep     = 1000 // events
)

// Point is the value of one series in a sample. Series.Values is not used.
type Point struct {
	adminapi.Series
	Value float64
}

// Sampler collects the points of one sample after another, and notes what rises.
type Sampler struct {
	// Now and Points describe the current sample. They are read-only for surfaces.
	Now    time.Time
	Points []Point

	note    func(fleet, kind, text string)
	elapsed time.Duration    // since the previous sample; 0 in the first
	totals  map[string]int64 // counters at the previous sample
	rises   map[string]*Rise // by series
}

// NewSampler returns a sampler that passes its moments to note.
func NewSampler(note func(fleet, kind, text string)) *Sampler {
	return &Sampler{note: note, totals: map[string]int64{}, rises: map[string]*Rise{}}
}

// Begin starts the next sample.
func (s *Sampler) Begin(now time.Time) {
	if !s.Now.IsZero() {
		s.elapsed = now.Sub(s.Now)
	}
	s.Now, s.Points = now, s.Points[:0]
}

// Put records a value and its bound, 0 for none.
func (s *Sampler) Put(p Plot, name, label string, value float64, bound int64) {
	s.Points = append(s.Points, Point{Value: value, Series: adminapi.Series{
		ID: p.ID + "." + name, Plot: p.Title, Label: label, Unit: p.Unit, Bound: float64(bound),
	}})
}

// Growth returns how much a counter has grown since the previous sample.
func (s *Sampler) Growth(id string, total int64) int64 {
	before := s.totals[id]
	s.totals[id] = total
	return total - before
}

// Rate records a counter's growth per second.
func (s *Sampler) Rate(p Plot, name, label string, total int64) {
	perSecond := 0.0
	if n := s.Growth(p.ID+"."+name, total); s.elapsed > 0 {
		perSecond = float64(n) / s.elapsed.Seconds()
	}
	s.Put(p, name, label, perSecond, 0)
}

// Rose reports whether the value with this ID has grown notably, and from where.
// What the relay starts with is no growth.
func (s *Sampler) Rose(id string, v, step int64) (from int64, ok bool) {
	rise := s.rises[id]
	if rise == nil {
		rise = &Rise{Base: v}
		s.rises[id] = rise
	}
	return rise.Observe(s.Now, v, step)
}

// Note records a notable moment. Its text must hold no secret or payload.
// If it names anything of a fleet, use NoteFleet.
func (s *Sampler) Note(kind, format string, args ...any) { s.NoteFleet("", kind, format, args...) }

// NoteFleet is Note for a moment that goes when a fleet is erased (R3945).
func (s *Sampler) NoteFleet(fleet, kind, format string, args ...any) {
	s.note(fleet, kind, fmt.Sprintf(format, args...))
}

// Holder records memory that has a bound, and notes when it rises.
func (s *Sampler) Holder(p Plot, name, label string, used, limit int64) {
	s.Put(p, name, label, float64(used), limit)
	if from, ok := s.Rose(p.ID+"."+name, used, HolderStep); ok {
		s.Note("memory", "%s", RiseText("Memory for the "+HolderName(p.Title, label), from, used))
	}
}

// StoreLoad is what a store can report without touching its disk. It converts
// from sqldb.Load.
type StoreLoad struct {
	Commits, Events         uint64        // since the start
	LongestCommit           time.Duration // since the last reading
	QueuedBytes, QueueLimit int64
}

// Store records a store's commits and queue, and notes a slow commit.
func (s *Sampler) Store(name string, l StoreLoad) {
	s.Rate(PlotCommits, name, name, int64(l.Commits))
	s.Put(PlotCommitTime, name, name, l.LongestCommit.Seconds(), 0)
	if _, ok := s.Rose("commit."+name, int64(l.LongestCommit), SlowStep); ok {
		s.Note("store", "A commit of the %s store took at least %v.", name, l.LongestCommit.Truncate(time.Millisecond))
	}
	if l.QueueLimit > 0 {
		s.Holder(PlotQueues, name, name, l.QueuedBytes, l.QueueLimit)
	}
}

// Resource is something that can limit the rate of events. Its ID names it in metrics and series.
type Resource struct{ ID, Label string }

// The resources.
var (
	CPU  = Resource{"cpu", "CPU"}
	Disk = Resource{"disk", "disk"}
	NATS = Resource{"nats", "NATS"}
)

// Bottleneck records 1 if a resource holds publishers back, and otherwise 0.
func (s *Sampler) Bottleneck(r Resource, limits bool) {
	s.Put(PlotBottleneck, r.ID, r.Label, number(limits), 0)
}

// Lag records a surface's consumers that are behind.
func (s *Sampler) Lag(surface string, l *Load) {
	s.Put(PlotLag, surface, surface, float64(l.LagEvents), 0)
	s.Put(PlotBehind, surface, surface, float64(l.Behind), 0)
}

// NoteLag notes when the worst consumer falls many events behind.
func (s *Sampler) NoteLag(surface string, l *Load) {
	if _, ok := s.Rose("lag."+surface, l.LagEvents, lagStep); ok {
		s.NoteFleet(l.Worst.Fleet, "backlog", "The %s consumer %s is %d events behind (consumers behind: %d).", surface, l.Worst, l.LagEvents, l.Behind)
	}
}

// NoteDisconnects notes when the number of consumers disconnected for a reason grows.
func (s *Sampler) NoteDisconnects(surface, reason string, total int64) {
	id := "cuts." + surface + reason
	n := s.Growth(id, total)
	if _, ok := s.Rose(id, n, 1); ok {
		s.Note("disconnect", "The relay ended %d of its %s consumers: %s.", n, surface, reason)
	}
}

// Mebibytes formats a size for a moment.
func Mebibytes(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }

// RiseText returns a sentence about a rise of memory.
func RiseText(what string, from, to int64) string {
	return fmt.Sprintf("%s rose from %s to %s.", what, Mebibytes(from), Mebibytes(to))
}

// HolderName returns what a moment calls a series of memory.
func HolderName(plotTitle, label string) string {
	if plotTitle == PlotQueues.Title {
		return label + " queue"
	}
	return label
}
