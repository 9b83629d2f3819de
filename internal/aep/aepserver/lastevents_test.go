package aepserver

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// countingLog counts the batches that are read.
type countingLog struct {
	*historytest.Memory
	read atomic.Int64
}

func (l *countingLog) Read(ctx context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	slice, err := l.Memory.Read(ctx, from, to, maxBytes)
	l.read.Add(int64(len(slice.Batches)))
	return slice, err
}

// pagingRig has a history, and stores batches of the fleet blue.
type pagingRig struct {
	*rig
	log *countingLog
}

func withPaging(t *testing.T, test func(*testing.T, pagingRig)) {
	synctest.Test(t, func(t *testing.T) {
		log := &countingLog{Memory: historytest.NewMemory()}
		test(t, pagingRig{newHistoryRig(t, history.Config{Log: log}), log})
	})
}

func (r pagingRig) submit(records ...history.Record) {
	done := make(chan error, 1)
	if err := r.journal.Submit(records, func(err error) { done <- err }); err != nil || <-done != nil {
		r.t.Fatal("not stored", err)
	}
}

func (r pagingRig) store(events ...string) {
	var records []history.Record
	for _, text := range events {
		records = append(records, history.Record{Fleet: "blue", Session: parsed(r.t, text).Session(), Text: []byte(text)})
	}
	r.submit(records...)
}

// evict pushes all other sessions out of the buffers.
func (r pagingRig) evict() {
	for i := range 20 {
		r.store(startOf("b", fmt.Sprint("other", i, "-", r.Config.Events.Next())))
	}
}

type answerPage struct {
	Events []struct{ Seq int }
	Total  struct {
		Input int `json:"input_tokens"`
	}
	Sessions []struct {
		Session string
		Events  int
		Last    struct{ Seq int } `json:"last_event"`
	}
	More         bool
	Cursor, Next string
}

func (r pagingRig) page(target string) (p answerPage) {
	r.t.Helper()
	hops := make(chan func(), 1)
	r.loop.BindHop(func(f func()) { hops <- f })
	w := r.ask("GET "+target, "Authorization: Bearer t-blue")
	(<-hops)()
	r.run()
	if err := json.Unmarshal([]byte(w.wantResponse(" 200 ")), &p); err != nil || p.More != (p.Next != "") {
		r.t.Fatalf("%s: %+v, %v", target, p, err)
	}
	return p
}

// allEvents returns the seq of the events of all pages.
func (r pagingRig) allEvents(last int) (all []int) {
	for p := (answerPage{More: true}); p.More; {
		p = r.page(fmt.Sprintf("/sessions/events?session=s&last=%d&page=%s", last, p.Next))
		for _, e := range slices.Backward(p.Events) {
			all = append(all, e.Seq)
		}
	}
	slices.Reverse(all)
	return all
}

// Covers R840, R841.
func TestPagesHaveEachEventOnceAndInOrder(t *testing.T) {
	for seed := range uint64(30) {
		withPaging(t, func(t *testing.T, r pagingRig) {
			random := rand.New(rand.NewPCG(seed, 0))
			var want []int
			for step := range 60 {
				var batch []string
				for i := range 1 + random.IntN(3) {
					seq := 3*step + i
					if random.IntN(8) == 0 {
						seq = random.IntN(seq + 1)
					}
					batch, want = append(batch, typed(seq, "progress.status", "")), append(want, seq)
				}
				if r.store(batch...); random.IntN(40) == 0 {
					r.evict()
				}
				if random.IntN(60) == 0 { // as at the bound
					r.crowdOutSummary()
				}
			}
			slices.Sort(want)
			if got, want := r.allEvents(1+random.IntN(20)), slices.Compact(want); !slices.Equal(got, want) {
				t.Errorf("seed %d: got %v, want %v", seed, got, want)
			}
		})
	}
}

// crowdOutSummary fills the memory for summaries until that of session s is dropped.
func (r pagingRig) crowdOutSummary() {
	table, at := r.Hub.StoredFleet("blue").Summaries, summary.PlaceOf(r.Store.Head())
	question := typed(0, "attention.requested", `,"data":{"prompt":"`+strings.Repeat("x", 60<<10)+`"}`)
	r.Hub.Summaries.SetHistoryBytes(0)
	for i := 0; table.HighestSeq("s") > 0; i++ {
		name := fmt.Sprint("crowd", i)
		table.Add(summary.Write{Event: parsed(r.t, ofSession(name, question)), Stored: at})
		defer table.Delete(name, summary.Place{})
	}
}

// Covers R840, R841.
func TestLastEventsReadOnlyTheirBatches(t *testing.T) {
	withPaging(t, func(t *testing.T, r pagingRig) {
		for seq := range 100 {
			r.store(typed(seq, "progress.status", ""))
			r.store(startOf("b", fmt.Sprint("other", seq)))
		}
		r.evict()
		first := r.page("/sessions/events?session=s&last=10")
		r.store(typed(100, "progress.status", ""))
		second := r.page("/sessions/events?session=s&last=10&page=" + first.Next)
		if n := r.log.read.Load(); n > 23 || first.Events[0].Seq != 90 || second.Events[0].Seq != 80 || second.Cursor != first.Cursor {
			t.Errorf("%d batches read for %+v and %+v", n, first, second)
		}
		if got := r.startStream("blue", "cursor="+second.Cursor, "").wantSoon(`"seq":100`); strings.Count(got, `"seq"`) != 1 {
			t.Errorf("the stream continues with %s", got)
		}
	})
}

// Covers R845.
func TestSummariesLeaveRoomForTheIndex(t *testing.T) {
	withPaging(t, func(t *testing.T, r pagingRig) {
		for seq := range storeIndexSampling {
			r.store(typed(seq, "progress.status", ""))
		}
		budget, index := r.Hub.Summaries, r.journal.IndexBytes()
		if got, want := budget.Limit()+index, int64(1<<30)/16; index == 0 || got != want {
			t.Errorf("index and summaries may take %d bytes, want %d", got, want)
		}
	})
}

// Covers R840, R843.
func TestDeletedSessionsAreNotRead(t *testing.T) {
	withPaging(t, func(t *testing.T, r pagingRig) {
		r.store(typed(0, "attention.requested", ""))
		r.evict()
		event := func(seq int) history.Record {
			return history.Record{Fleet: "blue", Session: "s", Text: []byte(typed(seq, "progress.status", ""))}
		}
		r.submit(event(1), history.Record{Kind: history.KindDelete, Fleet: "blue", Session: "s"}, event(2))
		r.evict()
		list := r.page(`/sessions?since=1999-01-01T00:00:00Z&filter={"session":"s"}`).Sessions
		if got := r.allEvents(5); !slices.Equal(got, []int{2}) || len(list) != 1 || list[0].Events != 1 {
			t.Errorf("events %v, list %+v", got, list)
		}
	})
}

// Covers R841, R842.
func TestSessionsSinceComeFromTheHistory(t *testing.T) {
	withPaging(t, func(t *testing.T, r pagingRig) {
		r.store(startOf("a", "old"))
		time.Sleep(time.Minute)
		since := time.Now().UTC().Format(time.RFC3339)
		r.store(typed(7, "progress.status", ""), typed(6, "progress.status", ""))
		r.evict()
		var names []string
		p := answerPage{More: true}
		for p.More {
			p = r.page("/sessions?limit=4&since=" + since + "&page=" + p.Next)
			for _, s := range p.Sessions {
				names = append(names, s.Session)
			}
		}
		if s := p.Sessions[0]; len(names) != 21 || !strings.HasPrefix(names[0], "other19") || s.Session != "s" || s.Events != 2 || s.Last.Seq != 7 {
			t.Errorf("sessions %v, ending with %+v", names, s)
		}
	})
}

// Covers R841, R842.
func TestPagesWithoutHistory(t *testing.T) {
	r := newQueryRig(t)
	r.post(startOf("a", "old"), typed(0, "progress.status", ""), typed(1, "progress.status", ""))
	for target, want := range map[string]string{"/sessions?since=1d&limit=1": `"session":"old"`, "/sessions/events?session=s&last=1": `"id":"e0"`} {
		var p answerPage
		_ = json.Unmarshal([]byte(r.get(target, `"id":"e1"`, `"more":true`)), &p)
		r.get(target+"&page="+p.Next, want, `"more":false`, p.Cursor)
		r.get(target+"&page=x", " 400 ", "page must be")
	}
	r.Store.Tick()
	r.post(startOf("a", "new"))
	r.get("/sessions?since=2999-01-01T00:00:00Z&limit=1", `"session":"new"`, `"more":false`)
	r.get("/sessions?since=1999-01-01T00:00:00+00:00", `"session":"old"`) // R1554
	r.get("/sessions?since=yesterday", " 400 ", "since must be")
}
