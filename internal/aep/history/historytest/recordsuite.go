package historytest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// RunRecords tests an implementation of history.Records. create makes an empty store, and
// returns a function that opens a new node's handle.
func RunRecords(t *testing.T, create func(*testing.T) func() history.Records) {
	for name, test := range map[string]func(*recordSuite){
		"EmptyStoreReadsAsEmpty":     (*recordSuite).emptyStoreReadsAsEmpty,
		"SwapNeedsTheLatest":         (*recordSuite).swapNeedsTheLatest,
		"RacingSwapsLoseNothing":     (*recordSuite).racingSwapsLoseNothing,
		"FollowBeginsWithLiveOnes":   (*recordSuite).followBeginsWithLiveOnes,
		"ListGoesByLastChange":       (*recordSuite).listGoesByLastChange,
		"ManyRecordsComeInPages":     (*recordSuite).manyRecordsComeInPages,
		"RecordGoesAfterItsTime":     (*recordSuite).recordGoesAfterItsTime,
		"EraseSparesOthersAndLaters": (*recordSuite).eraseSparesOthersAndLaters,
	} {
		t.Run(name, func(t *testing.T) {
			s := &recordSuite{T: t, open: create(t)}
			s.a, s.b = s.open(), s.open()
			test(s)
		})
	}
}

type recordSuite struct {
	*testing.T
	open func() history.Records
	a, b history.Records
}

// NewRecord returns a live record that is charged 100 bytes, and stays for an hour.
func NewRecord(fleet, id, data string) history.Stored {
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	return history.Stored{Fleet: fleet, ID: id, Live: true, Charge: 100, Until: until, Data: []byte(data)}
}

func (s *recordSuite) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// put swaps on the first node, and returns the record with its new revision.
func (s *recordSuite) put(r history.Stored) history.Stored {
	s.Helper()
	var err error
	r.Revision, err = s.a.Swap(s.Context(), r)
	s.must(err)
	return r
}

func (s *recordSuite) end(r history.Stored) history.Stored {
	s.Helper()
	r.Live, r.Charge = false, 10
	r.Data = fmt.Appendf(nil, "%s ended", r.Data)
	return s.put(r)
}

// get reads on the second node, like the helpers that follow.
func (s *recordSuite) get(fleet, id string) history.Stored {
	s.Helper()
	r, err := s.b.Get(s.Context(), fleet, id)
	s.must(err)
	return r
}

func (s *recordSuite) collect(scan func(visit func(history.Stored) bool) error) (data []string) {
	s.Helper()
	s.must(scan(func(r history.Stored) bool {
		data = append(data, string(r.Data))
		return true
	}))
	return data
}

func (s *recordSuite) expectList(q history.RecordQuery, want ...string) {
	s.Helper()
	got := s.collect(func(visit func(history.Stored) bool) error { return s.b.List(s.Context(), q, visit) })
	if !slices.Equal(got, want) {
		s.Fatalf("the list for %+v is %q, want %q", q, got, want)
	}
}

func (s *recordSuite) expectSession(fleet, session string, want ...string) {
	s.Helper()
	got := s.collect(func(visit func(history.Stored) bool) error { return s.b.OfSession(s.Context(), fleet, session, visit) })
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		s.Fatalf("the session %s has %q, want %q", session, got, want)
	}
}

func (s *recordSuite) expectCharges(want map[string]int64) {
	s.Helper()
	poll.NoError(s, func() error {
		got, err := s.b.Charges(s.Context())
		if err == nil && !maps.Equal(got, want) {
			err = fmt.Errorf("the charges are %v, want %v", got, want)
		}
		return err
	})
}

// follow returns the data of what Follow begins with, and a function that waits for later data.
func (s *recordSuite) follow(node history.Records) (first []string, await func(data string)) {
	s.Helper()
	var mu sync.Mutex
	var seen []string
	ready, ended := make(chan []string, 1), make(chan struct{})
	s.Cleanup(func() { <-ended })
	go func() {
		defer close(ended)
		err := node.Follow(s.Context(), func(r history.Stored) {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, string(r.Data))
		}, func() { ready <- slices.Sorted(slices.Values(seen)) })
		if !errors.Is(err, context.Canceled) {
			s.Errorf("Follow has ended with %v", err)
		}
	}()
	select {
	case first = <-ready:
	case <-ended:
		s.FailNow()
	}
	return first, func(data string) {
		s.Helper()
		poll.Until(s, "the follower has "+data, func() bool {
			mu.Lock()
			defer mu.Unlock()
			return slices.Contains(seen, data)
		})
	}
}

func (s *recordSuite) emptyStoreReadsAsEmpty() {
	if got := s.get("f", "a.1"); got.Revision != 0 || got.Fleet != "f" || got.ID != "a.1" {
		s.Fatalf("an unknown record is %+v", got)
	}
	s.expectList(history.RecordQuery{AllFleets: true})
	s.expectSession("f", "a")
	s.expectCharges(nil)
	s.must(s.b.Erase(s.Context(), "f", 1))
	_, await := s.follow(s.b)
	s.put(NewRecord("f", "a.1", "first"))
	await("first")
}

func (s *recordSuite) swapNeedsTheLatest() {
	for _, fleet := range []string{"", "Ünusual .*> name"} {
		fresh := NewRecord(fleet, "a.1", "one")
		fresh.Era = 7
		first := s.put(fresh)
		got := s.get(fleet, "a.1")
		if !isSame(got, first) || got.Changed.IsZero() {
			s.Fatalf("stored %+v, got %+v", first, got)
		}
		second := s.end(first)
		otherID, otherFleet := second, second
		otherID.ID, otherFleet.Fleet = "a.2", "other"
		for _, stale := range []history.Stored{fresh, first, otherID, otherFleet} {
			if _, err := s.b.Swap(s.Context(), stale); !errors.Is(err, history.ErrBehind) {
				s.Fatalf("a swap of %+v returns %v", stale, err)
			}
		}
		if got := s.get(fleet, "a.1"); !isSame(got, second) || second.Revision <= first.Revision {
			s.Fatalf("stored %+v, got %+v", second, got)
		}
	}
	s.expectCharges(map[string]int64{"": 10, "Ünusual .*> name": 10})
}

func isSame(a, b history.Stored) bool {
	fields := func(r history.Stored) string {
		return fmt.Sprintln(r.Fleet, r.ID, r.Revision, r.Live, r.Charge, r.Until.UnixMilli(), r.Era, r.Data)
	}
	return fields(a) == fields(b)
}

func (s *recordSuite) racingSwapsLoseNothing() {
	const writers, each = 6, 10
	s.put(NewRecord("f", "a.1", "0"))
	var all sync.WaitGroup
	for i := range writers {
		node := []history.Records{s.a, s.b}[i%2]
		all.Go(func() {
			for done := 0; done < each; {
				r, err := node.Get(s.Context(), "f", "a.1")
				if err == nil {
					n, _ := strconv.Atoi(string(r.Data))
					r.Data = fmt.Append(nil, n+1)
					_, err = node.Swap(s.Context(), r)
				}
				if err == nil {
					done++
				} else if !errors.Is(err, history.ErrBehind) {
					s.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	s.expectList(history.RecordQuery{Fleet: "f"}, strconv.Itoa(writers*each))
}

func (s *recordSuite) followBeginsWithLiveOnes() {
	one := s.put(NewRecord("f", "a.1", "one"))
	s.end(s.put(NewRecord("f", "a.2", "two")))
	s.put(NewRecord("g", "a.1", "three"))
	first, awaitOther := s.follow(s.open())
	if !slices.Equal(first, []string{"one", "three"}) {
		s.Fatalf("a start has %q", first)
	}
	_, awaitOwn := s.follow(s.a)
	s.end(one)
	awaitOther("one ended")
	awaitOwn("one ended")
	s.expectCharges(map[string]int64{"f": 20, "g": 100})
}

func (s *recordSuite) listGoesByLastChange() {
	one := s.put(NewRecord("f", "a.1", "one"))
	s.put(NewRecord("f", "ab.1", "two"))
	time.Sleep(5 * time.Millisecond) // so that the times differ
	three := s.put(NewRecord("", "a.1", "three"))
	s.put(NewRecord("f", "a.2", "four"))
	s.end(one)
	since := s.get("", "a.1").Changed
	s.expectList(history.RecordQuery{AllFleets: true}, "two", "three", "four", "one ended")
	s.expectList(history.RecordQuery{AllFleets: true, Since: since}, "three", "four", "one ended")
	s.expectList(history.RecordQuery{AllFleets: true, After: three.Revision}, "four", "one ended")
	s.expectList(history.RecordQuery{AllFleets: true, Since: since.Add(time.Hour)})
	s.expectList(history.RecordQuery{Fleet: "f", Since: since}, "four", "one ended")
	s.expectList(history.RecordQuery{}, "three")
	s.expectSession("f", "a", "four", "one ended")
}

func (s *recordSuite) manyRecordsComeInPages() {
	var want []string
	var all sync.WaitGroup
	s.put(NewRecord("g", "a.1", "other"))
	for i := range 300 {
		want = append(want, strconv.Itoa(i))
		all.Go(func() {
			if _, err := s.a.Swap(s.Context(), NewRecord("f", fmt.Sprintf("a.%x", i), strconv.Itoa(i))); err != nil {
				s.Error(err)
			}
		})
	}
	all.Wait()
	s.expectSession("f", "a", want...)
	visits := 0
	s.must(s.b.List(s.Context(), history.RecordQuery{Fleet: "f"}, func(history.Stored) bool {
		visits++
		return visits < 290
	}))
	if first, _ := s.follow(s.b); len(first) != 301 || visits != 290 {
		s.Fatalf("a start has %d records, and a list has stopped after %d", len(first), visits)
	}
	s.must(s.a.Erase(s.Context(), "f", 1))
	s.expectList(history.RecordQuery{AllFleets: true}, "other")
}

func (s *recordSuite) recordGoesAfterItsTime() {
	s.put(NewRecord("f", "a.1", "stays"))
	short := NewRecord("g", "a.1", "goes")
	short.Until = time.Now().Add(1500 * time.Millisecond).Truncate(time.Millisecond)
	s.put(short)
	poll.Until(s, "the record has gone", func() bool { return s.get("g", "a.1").Revision == 0 })
	if early := time.Until(short.Until); early > 0 {
		s.Fatalf("the record has gone %v early", early)
	}
	s.expectList(history.RecordQuery{AllFleets: true}, "stays")
	s.expectCharges(map[string]int64{"f": 100})
	s.put(NewRecord("g", "a.1", "again"))
}

func (s *recordSuite) eraseSparesOthersAndLaters() {
	old := s.put(NewRecord("f", "a.1", "old"))
	s.put(NewRecord("g", "a.1", "other"))
	s.put(NewRecord("h", "a.1", "only"))
	later := NewRecord("f", "a.2", "later")
	later.Era = 5
	s.put(later)
	s.expectCharges(map[string]int64{"f": 200, "g": 100, "h": 100})
	for range 2 {
		s.must(errors.Join(s.a.Erase(s.Context(), "f", 5), s.a.Erase(s.Context(), "h", 5)))
		s.expectList(history.RecordQuery{AllFleets: true}, "other", "later")
		s.expectCharges(map[string]int64{"f": 100, "g": 100})
	}
	if _, err := s.b.Swap(s.Context(), old); !errors.Is(err, history.ErrBehind) {
		s.Fatalf("a swap of an erased record returns %v", err)
	}
	again := s.get("f", "a.1")
	if again.Revision != 0 {
		s.Fatalf("an erased record is %+v", again)
	}
	s.put(NewRecord("f", "a.1", "again"))
	s.expectSession("f", "a", "again", "later")
}
