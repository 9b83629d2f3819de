package relay

import (
	"fmt"
	"math"
	"os"
	"runtime/metrics"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/admin/lasthour"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

// Hour returns the samples and moments after since, in Unix milliseconds. It
// waits for no loop.
func (r *Relay) Hour(since int64) adminapi.Hour {
	h := r.hour.Since(time.Now(), since)
	h.Started = r.started.UnixMilli()
	slices.SortStableFunc(h.Series, func(a, b adminapi.Series) int { return plotRank(a) - plotRank(b) })
	return h
}

// note records a notable moment. text must hold no secret or payload.
func (r *Relay) note(kind, text string) { r.hour.Note(time.Now(), kind, text) }

// sampler records the last hour. It reads counters, never a disk, and visits all
// connections only to explain a rise of their input. Owned by its goroutine.
type sampler struct {
	r      *Relay
	probes []*loopProbe
	statm  *os.File // kept open, since descriptors may run out; nil without /proc

	now     time.Time
	elapsed time.Duration // since the previous sample; 0 in the first
	points  []lasthour.Point
	totals  map[string]int64          // counters at the previous sample
	rises   map[string]*lasthour.Rise // by series

	// The state before the current rise of the buffers, and of the process.
	buffersFrom stream.Pos
	memoryFrom  []lasthour.Point
}

// startSampler takes the first sample, and goes on in the background. Call it
// before the loops run.
func (r *Relay) startSampler() {
	if r.cfg.Admin == "" {
		return // only the admin listener reads the hour
	}
	s := &sampler{r: r, totals: map[string]int64{}, rises: map[string]*lasthour.Rise{}}
	s.statm, _ = os.Open("/proc/self/statm") // processMemory has a fallback
	for _, w := range r.workers {
		s.probes = append(s.probes, r.newLoopProbe(w))
	}
	r.note("start", "The relay started, version "+r.version+".")
	s.sample()
	go s.run()
}

// run samples until the relay has stopped.
func (s *sampler) run() {
	s.r.every(lasthour.Interval, s.sample)
	_ = s.statm.Close() // only read
}

func (s *sampler) sample() {
	now := time.Now()
	if !s.now.IsZero() {
		if s.elapsed = now.Sub(s.now); s.elapsed < lasthour.Interval/2 {
			return // the previous tick was late; rates would be noise
		}
	}
	s.now, s.points = now, s.points[:0]
	loops := readLoops(s.probes, now)
	s.sampleShared(&loops)
	s.sampleAEP(&loops)
	s.sampleLoops()
	s.sampleAEPWS(&loops)
	s.sampleFirehose(&loops)
	s.sampleSync()
	s.sampleHistory()
	s.sampleProcess()
	s.r.hour.Add(time.Now(), s.points)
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
