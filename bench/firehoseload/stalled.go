package firehoseload

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// socketBytes exceeds what a connection can buffer: SLUICE_SEND_BUFFER plus the
// consumer's small receive buffer.
const socketBytes = 512 << 10

const tooSlowMetric = "sluice_firehose_too_slow_total"

var (
	disconnected = results.Measure{Name: "disconnected beyond the limit", Unit: results.Count}
	memoryLimit  = results.Measure{Name: "limit", Unit: results.Bytes} // F37
	heldBytes    = results.Measure{Name: "replay buffer", Unit: results.Bytes}
	liveHeap     = results.Measure{Name: "live heap", Unit: results.Bytes}
	heapToHeld   = results.Measure{Name: "heap to buffer", Unit: results.Factor}
	heapToLimit  = results.Measure{Name: "heap to limit", Unit: results.Factor}
	resident     = results.Measure{Name: "resident", Unit: results.Bytes}
	heapAfter    = results.Measure{Name: "heap after the disconnect", Unit: results.Bytes}
)

func stalledName(stalled int) string { return fmt.Sprint(stalled, " stalled") }

// stalledLoad measures the relay beside consumers that never read (F36, F37; hard case 18).
func (o Options) stalledLoad(stalled int) runner.Load {
	return runner.Load{
		Name:    stalledName(stalled),
		Servers: []server.Spec{sluice(fmt.Sprint("FIREHOSE_REPLAY_BYTES=", o.BoundBytes), "FIREHOSE_REPLAY_FRAMES=1000000")},
		Open:    runner.EachRound(func(ctx context.Context, t *runner.Trial) error { return o.stall(ctx, t, stalled) }),
	}
}

// stall publishes frames up to just below twice the replay limit, and then as many again.
func (o Options) stall(ctx context.Context, t *runner.Trial, stalled int) error {
	p, err := openRelay(ctx, t, o.Healthy, stalled)
	if err != nil {
		return err
	}
	// A first burst opens the publishing connections, which are fixed overhead.
	_, before, err := p.publishAndWeigh(ctx, 0, 1)
	if err != nil {
		return err
	}
	// The warm-up fills the stalled consumers' sockets. Until then the relay sees no stall.
	fill := socketBytes/messageBytes/burstFrames + 1
	times := 2*o.BoundBytes/messageBytes*95/100/burstFrames - 1 - fill
	c, full, err := p.publishAndWeigh(ctx, fill, times)
	if err != nil {
		return err
	}
	if slow, err := t.Server.Metric(tooSlowMetric); err != nil || slow > 0 {
		return errors.Join(fmt.Errorf("firehoseload: %.0f consumers were disconnected before reaching twice the replay limit", slow), err)
	}
	if _, err := p.publish(ctx, burstFrames, 0, times+2*fill); err != nil {
		return err
	}
	if err := t.Server.AwaitMetric(ctx, tooSlowMetric, float64(stalled)); err != nil {
		return err
	}
	after, err := t.Server.LiveHeap()
	if err != nil {
		return err
	}
	heap, limit := full.heap-before.heap, float64(2*o.BoundBytes+(stalled+o.Healthy)*frameBytes)
	t.Record(stalledName(stalled), framesPerSecond.Of(float64(c.Events)/c.Wall.Seconds()), disconnected.Of(float64(stalled)),
		memoryLimit.Of(limit), heldBytes.Of(full.held), liveHeap.Of(heap), heapToHeld.Of(heap/full.held), heapToLimit.Of(heap/limit),
		resident.Of(full.resident-before.resident), heapAfter.Of(after-before.heap))
	return nil
}

// memory is what a relay uses, in bytes.
type memory struct{ resident, heap, held float64 }

// publishAndWeigh publishes bursts, and then reads the relay's memory.
func (p *publisher) publishAndWeigh(ctx context.Context, warm, times int) (cost, memory, error) {
	c, err := p.publish(ctx, burstFrames, warm, times)
	if err != nil {
		return c, memory{}, err
	}
	rss, rssErr := p.server.RSSBytes() // before the collection
	heap, heapErr := p.server.LiveHeap()
	held, err := p.server.Metric("sluice_firehose_held_bytes")
	return c, memory{float64(rss), heap, held}, errors.Join(rssErr, heapErr, err)
}
