package push

import (
	"log/slog"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
	limits "github.com/sluice-relay/sluice/internal/lib/memory"
)

// R2799, R3020
func TestQueuesOfAThousandFleetsShareOneBudgetAndKeepTheirQuestions(t *testing.T) {
	events := stream.NewLog(16, 1<<20)
	h := hub.New(&hub.Config{
		Auth: auth.New(), Log: slog.New(slog.DiscardHandler), Events: events,
		Buffers: session.New(session.Config{}, events), Memory: limits.NewPlan(256<<20, 0),
	})
	s := New(h, Config{DataDir: t.TempDir()})
	defer s.Stop()
	const fleets, queued = 1000, 128
	later := time.Now().Add(time.Hour)
	var devices []*device
	for i := range fleets {
		d := &device{queue: slices.Repeat([]notice{{news: &news{typ: failedType}, due: later}}, queued)}
		d.queue[0].news = &news{typ: questionType}
		devices = append(devices, d)
		s.mu.Lock()
		s.startDeliveryLocked(d, h.StoredFleet(strconv.Itoa(i)))
		s.mu.Unlock()
	}
	h.FitMemory(false)
	var left int64
	for _, d := range devices {
		left += int64(len(d.queue))
		if d.queue[0].typ != questionType {
			t.Fatal("a question was dropped before the runs")
		}
	}
	if left*noticeBytes > h.Memory.Budget || left+s.dropped.Load() != fleets*queued {
		t.Errorf("%d notices are left, and %d counted as dropped", left, s.dropped.Load())
	}
}
