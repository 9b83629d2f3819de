package store_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R830 and R3114.
func TestInvalidTextIsAGapForThoseWhoMayMissIt(t *testing.T) {
	aeptest.WithPaging(t, func(t *testing.T, r aeptest.PagingRig) {
		cursor := r.PublishAs("blue", "a0")
		r.Submit(history.Record{Fleet: "blue", Session: "a", Text: []byte(`{"session":"a","team":"one"}`)})
		r.TurnWindow()
		for _, others := range []int{0, 8} { // from disk at first, and then from the cache
			for range others {
				r.Dial().Send("GET /stream?access_token=t-blue&cursor=start HTTP/1.0\r\nHost: x\r\n\r\n")
			}
			for filter, want := range map[string]string{
				`{"team":"one"}`:      "[damaged]",
				`{"session":"a"}`:     "[damaged]",
				`{"severity":"info"}`: "[damaged]",
				`{"team":"two"}`:      "",
				`{"session":"b"}`:     "",
			} {
				r.CursorStream("blue", "cursor="+cursor+"&filter="+filter).Want(filter, want)
			}
		}
		if r.Journal.CacheStats().BlocksLoaded == 0 {
			t.Error("no reader has used the cache")
		}
	})
}

// Covers R3100.
func TestReadersSkipOtherFleetsInTheWindow(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		entries, _ := r.Config.Events.Capacity()
		cursor := r.PublishAs("blue", "a0")
		for seq := range 3 {
			r.PublishAs("red", strings.Repeat("a9 ", entries/4))
			r.PublishAs("blue", fmt.Sprint("a", seq+1))
		}
		for range 3 { // the first readers build the postings
			r.CursorStream("blue", "cursor="+cursor)
		}
		for _, filter := range []string{`{}`, `{"session":"a"}`} {
			before := r.Worker.Set().Stats().Tested
			r.CursorStream("blue", "cursor="+cursor+"&filter="+filter).Want(filter, "a1 a2 a3")
			if tested := r.Worker.Set().Stats().Tested - before; tested < 3 || tested > 10 {
				t.Errorf("%s: %d events are tested", filter, tested)
			}
		}
	})
}

// The events that follow a finite replay do not match it, and so are skipped while it waits.
//
// Covers R834.
func TestTheLastCursorOfAFiniteReplayPassesNoLaterEvent(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.PublishAs("blue", "a0 a1 a2")
		const head = "\r\n\r\n"
		w := r.Dial()
		w.Room(600)
		w.Send("GET /stream?access_token=t-blue&cursor=start&live=0 HTTP/1.0\r\nHost: x" + head)
		r.Settle()
		entries, _ := r.Config.Events.Capacity()
		later := burst("later", entries/4)
		r.StartPost("blue", later...).WantSoon(" 202 ")
		r.Settle()
		w.Room(1 << 20)
		r.Settle()
		text := string(w.Received())
		cursor, _, _ := strings.Cut(text[strings.LastIndex(text, "\nid: ")+len("\nid: "):], "\n")
		rest := r.CursorStream("blue", "live=0&cursor="+cursor)
		if got := strings.Count(string(rest.Received()), `"session":"later"`); got != len(later) || !strings.Contains(text, "replay-complete") {
			t.Errorf("%d of %d later events follow the cursor of %q", got, len(later), text)
		}
	})
}
