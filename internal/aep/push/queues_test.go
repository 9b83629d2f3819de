package push

import (
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
	limits "github.com/sluice-relay/sluice/internal/lib/memory"
)

func limitedService(t *testing.T) (*hub.Hub, *Service) {
	events := stream.NewLog(16, 1<<20)
	h := hub.New(&hub.Config{
		Auth: auth.New(), Log: slog.New(slog.DiscardHandler), Events: events,
		Buffers: session.New(session.Config{}, events), Memory: limits.NewPlan(256<<20, 0),
	})
	s := New(h, Config{DataDir: t.TempDir()})
	t.Cleanup(s.Stop)
	return h, s
}

// R2799, R3020
func TestQueuesOfAThousandFleetsShareOneBudgetAndKeepTheirQuestions(t *testing.T) {
	h, s := limitedService(t)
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

// R2799, R3020
func TestWhatTheDevicesOfAThousandFleetsWereToldSharesOneBudget(t *testing.T) {
	h, s := limitedService(t)
	last := key{1}
	told := make(memory, maxRemembered*keyBytes).with(last)
	waiting := make([]notice, 16)
	for i := range maxDevices {
		r := &registration{Grant: grantName{Fleet: h.StoredFleet(strconv.Itoa(i % 1000)).Name}}
		r.Endpoint = strconv.Itoa(i)
		s.addLocked(&device{registration: r, told: told, waiting: waiting})
	}
	h.FitMemory(false)
	var left int64
	for _, d := range s.devices {
		left += int64(len(d.told) + len(d.waiting)*noticeBytes)
		if !d.told.has(last) {
			t.Fatal("the latest news is forgotten")
		}
		s.removeLocked(d)
	}
	if left > h.Memory.Budget || len(s.byFleet) > 0 {
		t.Errorf("%d bytes were left, and %d fleets still have devices", left, len(s.byFleet))
	}
}

// R2799, R3027
func TestInboxesOfAThousandFleetsShareOneBudget(t *testing.T) {
	eventOf := func(typ string, bytes int) *aep.Event {
		text := `{"aep":"0.1","id":"e","type":"` + typ + `","time":"2026-01-01T00:00:00Z","source":"aep://a","agent":"a",` +
			`"session":"s","seq":0,"data":{"prompt":"` + strings.Repeat("x", bytes) + `"}}`
		ev, err := entry.ParseRecord(new(aep.Scanner), &history.Record{Text: []byte(text)})
		if err != nil {
			t.Fatal(err)
		}
		return ev
	}
	run, question := eventOf(failedType, 32<<10), eventOf(questionType, 1)
	synctest.Test(t, func(t *testing.T) {
		h, s := limitedService(t)
		var held int64
		for i := range 1000 {
			f := h.StoredFleet(strconv.Itoa(i))
			for _, ev := range []*aep.Event{run, run, run, question} {
				s.note(f, ev, time.Now().UnixMilli())
			}
			s.mu.Lock()
			in := *s.inboxes[f]
			s.mu.Unlock()
			held += in.bytes
			if !in.hasQuestion {
				t.Fatalf("fleet %d has lost its question", i)
			}
		}
		if held > h.Memory.Budget+1000*int64(question.SizeBytes()) || s.dropped.Load() == 0 {
			t.Errorf("%d bytes wait, and %d events are dropped", held, s.dropped.Load())
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if s.inboxBytes != 0 {
			t.Errorf("%d bytes still count", s.inboxBytes)
		}
	})
}
