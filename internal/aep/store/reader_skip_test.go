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
