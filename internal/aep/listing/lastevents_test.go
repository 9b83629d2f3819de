package listing_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// allEvents returns the seq of the events of all pages.
func allEvents(r aeptest.PagingRig, last int) (all []int) {
	for p := (aeptest.AnswerPage{More: true}); p.More; {
		p = r.Page(fmt.Sprintf("/sessions/events?session=s&last=%d&page=%s", last, p.Next))
		for _, e := range slices.Backward(p.Events) {
			all = append(all, e.Seq)
		}
	}
	slices.Reverse(all)
	return all
}

// Covers R840, R841.
func TestPagesHaveEachEventOnceAndInOrder(t *testing.T) {
	t.Parallel()
	for seed := range slow.Size[uint64](10, 30) {
		aeptest.WithPaging(t, func(t *testing.T, r aeptest.PagingRig) {
			random := rand.New(rand.NewPCG(seed, 0))
			var want []int
			for step := range 60 {
				var batch []string
				for i := range 1 + random.IntN(3) {
					seq := 3*step + i
					if random.IntN(8) == 0 {
						seq = random.IntN(seq + 1)
					}
					batch, want = append(batch, aeptest.Typed(seq, "progress.status", "")), append(want, seq)
				}
				if r.Append(batch...); random.IntN(40) == 0 {
					r.Evict()
				}
				if random.IntN(60) == 0 { // as at the bound
					evictSummary(r)
				}
			}
			slices.Sort(want)
			if got, want := allEvents(r, 1+random.IntN(20)), slices.Compact(want); !slices.Equal(got, want) {
				t.Errorf("seed %d: got %v, want %v", seed, got, want)
			}
		})
	}
}

// Covers R4240.
func TestPagesStopAtTheSizeAskedFor(t *testing.T) {
	aeptest.WithPaging(t, func(t *testing.T, r aeptest.PagingRig) {
		for seq, size := range []int{0, 0, 50_000, 4000, 4000, 4000, 0, 50_000} {
			r.Append(aeptest.Typed(seq, "progress.status", `,"data":{"phase":"`+strings.Repeat("x", size)+`"}`))
			if seq == 3 {
				r.Evict()
			}
		}
		var pages [][]int
		for p := (aeptest.AnswerPage{More: true}); p.More; {
			p = r.Page("/sessions/events?session=s&bytes=10000&page=" + p.Next)
			var page []int
			for _, e := range p.Events {
				page = append(page, e.Seq)
			}
			pages = append(pages, page)
		}
		if got, want := fmt.Sprint(pages), "[[7] [4 5 6] [3] [2] [0 1]]"; got != want {
			t.Errorf("got the pages %s, want %s", got, want)
		}
		for _, size := range []string{"", "0", "-1", "1kB", "99999999999999999999"} {
			if p := r.Page("/sessions/events?session=s&bytes=" + size); len(p.Events) != 8 {
				t.Errorf("bytes=%s gives %d events, want all", size, len(p.Events))
			}
		}

		r.Append(aeptest.StartOf("b", "other"))
		const list = "/sessions?since=1999-01-01T00:00:00Z"
		all := r.Page(list).Sessions
		var p aeptest.AnswerPage
		for i := range all {
			p = r.Page(list + "&bytes=1&page=" + p.Next)
			if !slices.Equal(p.Sessions, all[i:i+1]) || p.More != (i < len(all)-1) {
				t.Fatalf("page %d of %+v is %+v", i, all, p)
			}
		}
	})
}

// evictSummary fills the memory for summaries until that of session s is dropped.
func evictSummary(r aeptest.PagingRig) {
	table, at := r.Hub.StoredFleet("blue").Summaries, summary.PlaceOf(r.Store.Head())
	question := aeptest.Typed(0, "attention.requested", `,"data":{"prompt":"`+strings.Repeat("x", 60<<10)+`"}`)
	r.Hub.Summaries.SetHistoryBytes(0)
	for i := 0; table.HighestSeq("s") > 0; i++ {
		name := fmt.Sprint("crowd", i)
		table.Add(summary.Write{Event: aeptest.Parsed(r.T, aeptest.OfSession(name, question)), Stored: at})
		defer table.Delete(name, summary.Place{})
	}
}

// Covers R840, R841.
func TestLastEventsReadOnlyTheirBatches(t *testing.T) {
	aeptest.WithPaging(t, func(t *testing.T, r aeptest.PagingRig) {
		for seq := range 100 {
			r.Append(aeptest.Typed(seq, "progress.status", ""))
			r.Append(aeptest.StartOf("b", fmt.Sprint("other", seq)))
		}
		r.Evict()
		first := r.Page("/sessions/events?session=s&last=10")
		r.Append(aeptest.Typed(100, "progress.status", ""))
		second := r.Page("/sessions/events?session=s&last=10&page=" + first.Next)
		if n := r.Log.BatchesRead.Load(); n > 23 || first.Events[0].Seq != 90 || second.Events[0].Seq != 80 || second.Cursor != first.Cursor {
			t.Errorf("%d batches read for %+v and %+v", n, first, second)
		}
		if got := r.StartStream("blue", "cursor="+second.Cursor, "").WantSoon(`"seq":100`); strings.Count(got, `"seq"`) != 1 {
			t.Errorf("the stream continues with %s", got)
		}
	})
}

// Covers R840, R843.
func TestDeletedSessionsAreNotRead(t *testing.T) {
	aeptest.WithPaging(t, func(t *testing.T, r aeptest.PagingRig) {
		r.Append(aeptest.Typed(0, "attention.requested", ""))
		r.Evict()
		event := func(seq int) history.Record {
			return history.Record{Fleet: "blue", Session: "s", Text: []byte(aeptest.Typed(seq, "progress.status", ""))}
		}
		r.Submit(event(1), history.Record{Kind: history.KindDelete, Fleet: "blue", Session: "s"}, event(2))
		r.Evict()
		list := r.Page(`/sessions?since=1999-01-01T00:00:00Z&filter={"session":"s"}`).Sessions
		if got := allEvents(r, 5); !slices.Equal(got, []int{2}) || len(list) != 1 || list[0].Events != 1 {
			t.Errorf("events %v, list %+v", got, list)
		}
	})
}

// Covers R841, R842.
func TestSessionsSinceComeFromTheHistory(t *testing.T) {
	aeptest.WithPaging(t, func(t *testing.T, r aeptest.PagingRig) {
		r.Append(aeptest.StartOf("a", "old"))
		time.Sleep(time.Minute)
		since := time.Now().UTC().Format(time.RFC3339)
		r.Append(aeptest.Typed(7, "progress.status", ""), aeptest.Typed(6, "progress.status", ""))
		r.Evict()
		var names []string
		p := aeptest.AnswerPage{More: true}
		for p.More {
			p = r.Page("/sessions?limit=4&since=" + since + "&page=" + p.Next)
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
	r := aeptest.NewQueryRig(t)
	r.Post(aeptest.StartOf("a", "old"), aeptest.Typed(0, "progress.status", ""), aeptest.Typed(1, "progress.status", ""))
	for target, want := range map[string]string{"/sessions?since=1d&limit=1": `"session":"old"`, "/sessions/events?session=s&last=1": `"id":"e0"`} {
		var p aeptest.AnswerPage
		_ = json.Unmarshal([]byte(r.Get(target, `"id":"e1"`, `"more":true`)), &p)
		r.Get(target+"&page="+p.Next, want, `"more":false`, p.Cursor)
		r.Get(target+"&page=x", " 400 ", "page must be")
	}
	r.Store.Tick()
	r.Post(aeptest.StartOf("a", "new"))
	r.Get("/sessions?since=2999-01-01T00:00:00Z&limit=1", `"session":"new"`, `"more":false`)
	r.Get("/sessions?since=1999-01-01T00:00:00+00:00", `"session":"old"`) // R1554
	r.Get("/sessions?since=yesterday", " 400 ", "since must be")
}

// Covers R1241.
func TestPageSaysThatAReportedSessionBeganEarlier(t *testing.T) {
	r := aeptest.NewRowRig(t)
	r.Write(aeptest.ReportedTokens("a", 100, 1), aeptest.ReportedTokens("b", 200, 1))
	const page = "/sessions/events?session=s.otel"
	aeptest.WantParts(t, r.Get(page), "!incomplete")
	r.Fleet.Buffers.Delete("s.otel") // as an eviction does, it leaves the summary
	r.Write(aeptest.ReportedTokens("c", 300, 1), aeptest.ReportedTokens("d", 400, 1))
	aeptest.WantParts(t, r.Get(page), `"incomplete":true`)
	if text := r.Get(page + "&last=1"); strings.Contains(text, "incomplete") {
		t.Errorf("a page that is not the earliest: %s", text)
	}
}

// Covers R59.
func TestLastEventsContinueWithoutGap(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	r.Get("/sessions/events?session=s", `"events":[],"position":{"session":"s","epoch":0,"seq":-1},"more":false`)
	var events []string
	for seq := range 301 {
		events = append(events, aeptest.Typed(seq, "progress.status", ""))
	}
	r.Post(events[:300]...)
	const position = `{"session":"s","epoch":0,"seq":299}`
	r.Get("/sessions/events?session=s&last=2", "["+events[298]+","+events[299]+`],"position":`+position+`,"more":true`)
	r.Get("/sessions/events?session=s&last=300", "["+strings.Join(events[:300], ",")+"]", `"more":false`)
	r.Post(events[300])
	got := r.Ask("GET /stream?from=" + url.QueryEscape("["+position+"]")).Text()
	if strings.Count(got, "data: ") != 1 || !strings.Contains(got, events[300]) {
		t.Errorf("the stream continues with %s", got)
	}
}
