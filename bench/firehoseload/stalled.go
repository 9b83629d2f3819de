package firehoseload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
)

// stall is the result of a run with stalled consumers.
type stall struct {
	rate     float64 // frames per second to healthy consumers
	held     float64 // bytes in the ring, as the relay reports
	heap     float64 // live heap growth while all frames are retained
	resident float64 // resident memory growth at that point
	after    float64 // live heap growth after stalled consumers are disconnected
	slow     float64 // consumers disconnected as too slow
}

// bound is the memory that F37 allows beyond the fixed overhead: twice the byte
// limit plus one frame per connection.
func (s *suite) bound() float64 {
	return float64(2*s.o.BoundBytes) + float64((s.o.Stalled+s.o.Healthy)*len(s.sample.frame()))
}

// stalls measures the relay with and without consumers that stall, alternately
// (F36, F37; hard case 18).
func (s *suite) stalls(ctx context.Context) error {
	var with, without, ratio, held, heap, resident, after, slow []float64
	for round := range s.o.Rounds {
		beside, err := s.stallCost(ctx, s.o.Stalled)
		if err != nil {
			return err
		}
		alone, err := s.stallCost(ctx, 0)
		if err != nil {
			return err
		}
		with, without = append(with, beside.rate), append(without, alone.rate)
		ratio = append(ratio, beside.rate/alone.rate)
		held = append(held, beside.held)
		heap, resident = append(heap, beside.heap), append(resident, beside.resident)
		after, slow = append(after, beside.after), append(slow, beside.slow)
		s.Logf("stalled, round %d: %.0f frames/s, alone %.0f; live heap + %.1f MiB, resident + %.1f MiB, after the disconnect + %.1f MiB",
			round+1, beside.rate, alone.rate, beside.heap/mib, beside.resident/mib, beside.after/mib)
	}
	name := fmt.Sprintf("%d stalled consumers and %d that read", s.o.Stalled, s.o.Healthy)
	s.Add(name, "frames/s in bursts, with stalled consumers; without", "%.0f; %.0f", harness.Median(with), harness.Median(without))
	s.Add(name, "per-round ratio", "%s", harness.Spread(ratio))
	s.Add(name, "memory limit: twice the replay limit plus one frame per consumer", "%.1f MiB", s.bound()/mib)
	s.Add(name, "bytes in the replay buffer; growth of the live heap; ratio", "%.1f MiB; %.1f MiB; %.3f",
		harness.Median(held)/mib, harness.Median(heap)/mib, harness.Median(heap)/harness.Median(held))
	s.Add(name, "growth of the live heap relative to that limit", "%.3f", harness.Median(heap)/s.bound())
	s.Add(name, "growth of the resident memory meanwhile, GOGC=100", "%.1f MiB", harness.Median(resident)/mib)
	s.Add(name, "consumers disconnected with ConsumerTooSlow beyond the limit; heap growth afterwards", "%.0f; %.1f MiB", harness.Median(slow), harness.Median(after)/mib)
	return nil
}

const (
	mib = 1 << 20
	// socketBytes exceeds what a connection can buffer: SLUICE_SEND_BUFFER plus
	// the consumer's small receive buffer.
	socketBytes = 512 << 10
)

// stallCost measures a fresh relay: frames up to just below twice the byte
// bound, and then as many again.
func (s *suite) stallCost(ctx context.Context, stalled int) (m stall, err error) {
	r, err := s.p.start(fmt.Sprint("FIREHOSE_REPLAY_BYTES=", s.o.BoundBytes), "FIREHOSE_REPLAY_FRAMES=1000000")
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, r.CloseChecked()) }()
	t := newPosts(r.Addr, s.sample)
	defer t.close()
	all, err := s.consumersOf(r.Addr, s.o.Healthy)
	if err != nil {
		return m, err
	}
	defer all.close()
	if err := all.stall(r.Addr, stalled); err != nil {
		return m, err
	}
	if err := r.AwaitMetric(ctx, "sluice_firehose_consumers", float64(s.o.Healthy+stalled)); err != nil {
		return m, err
	}
	// A first burst opens the publishing connections, which are fixed overhead.
	// The ring does not store WebSocket headers.
	if err := burst(ctx, t, all, burstFrames, 1); err != nil {
		return m, err
	}
	heap, resident, err := memory(r)
	if err != nil {
		return m, err
	}
	// Fill the stalled consumers' sockets first. Until then the relay sees no
	// stall.
	fill := socketBytes/len(s.sample.message)/burstFrames + 1
	if err := burst(ctx, t, all, burstFrames, fill); err != nil {
		return m, err
	}
	held := int(2*s.o.BoundBytes)/len(s.sample.message)*95/100/burstFrames - 1 - fill
	began := time.Now()
	if err := burst(ctx, t, all, burstFrames, held); err != nil {
		return m, err
	}
	m.rate = float64(held*burstFrames) / time.Since(began).Seconds()
	if m.slow, err = r.Metric("sluice_firehose_too_slow_total"); err != nil {
		return m, err
	}
	if m.slow > 0 {
		return m, fmt.Errorf("firehoseload: %.0f consumers were disconnected before reaching twice the replay limit", m.slow)
	}
	heapHeld, residentHeld, err := memory(r)
	if err != nil {
		return m, err
	}
	if m.held, err = r.Metric("sluice_firehose_held_bytes"); err != nil {
		return m, err
	}
	m.heap, m.resident = heapHeld-heap, residentHeld-resident
	if err := burst(ctx, t, all, burstFrames, held+2*fill); err != nil {
		return m, err
	}
	if err := r.AwaitMetric(ctx, "sluice_firehose_too_slow_total", float64(stalled)); err != nil {
		return m, err
	}
	m.slow = float64(stalled)
	heapAfter, _, err := memory(r)
	m.after = heapAfter - heap
	return m, err
}

// memory returns the live heap, and the resident memory before the collection.
func memory(r *harness.Relay) (heap, resident float64, err error) {
	rss, err := load.RSSBytes(r.PID())
	if err != nil {
		return 0, 0, err
	}
	if err := r.Collect(); err != nil {
		return 0, 0, err
	}
	heap, err = r.Metric("go_memstats_heap_alloc_bytes")
	return heap, float64(rss), err
}
