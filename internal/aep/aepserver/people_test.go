package aepserver

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
)

// questionsOf returns a question in each of the sessions PERSON0 and so on.
func questionsOf(person string, n, promptBytes int) (events []string) {
	text := typed(0, "attention.requested", fmt.Sprintf(`,"sluiceperson":%q,"data":{"prompt":%q}`, person, strings.Repeat("x", promptBytes)))
	for i := range n {
		events = append(events, ofSession(fmt.Sprint(person, i), text))
	}
	return events
}

// Covers R1864.
func TestPeopleShareTheListOfSessions(t *testing.T) {
	r := newQueryRig(t)
	for _, text := range append(questionsOf("alice", 2, 1), questionsOf("bob", 300, 1)...) {
		r.post(text)
	}
	body := r.get("/sessions?limit=101", `"more":true`)
	wantInOrder(t, body, `"bob299"`, `"bob201"`, `"alice1"`, `"alice0"`)
	if strings.Contains(body, `"bob200"`) {
		t.Error("more than the limit are listed")
	}
	if strings.Contains(r.get("/sessions?limit=100", `"bob200"`), "alice") {
		t.Error("a short list must have the latest sessions")
	}
}

// Covers R1863.
func TestAStartLoadsEachPersonsRows(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *fileRig) {
		r.store(questionsOf("alice", 1, 1)...)
		var ended []string
		for i := range 1500 {
			ended = append(ended, ofSession(fmt.Sprint("end", i), typed(0, "session.ended", fmt.Sprintf(`,"sluiceperson":"p%d"`, min(i/300, 1)))))
		}
		for some := range slices.Chunk(append(ended, questionsOf("bob", 10_500, 1)...), 500) {
			r.store(some...)
		}
		rows := func() []string {
			return slices.Sorted(slices.Values(r.surface.hub.StoredFleet("blue").Summaries.RowNames()))
		}
		before := rows()
		r.restart(t)
		if after := rows(); !slices.Equal(before, after) || !slices.Contains(after, "alice0") || !slices.Contains(after, "end0") {
			t.Errorf("%d rows before and %d after; want the same, with alice0 and end0", len(before), len(after))
		}
	})
}

// overfill makes the archive one byte too large, and restarts once it has been shrunk.
func (r *fileRig) overfill(t *testing.T) {
	sizes, err := r.file.SummaryBytes()
	if err != nil {
		t.Fatal(err)
	}
	r.file.extraBytes.Store(256<<20 - sizes["blue"] - sizes["red"] + 1)
	time.Sleep(3 * time.Minute)
	r.restart(t)
}

// Covers R1862.
func TestArchiveDropsThePersonWithMost(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *fileRig) {
		r.store(startOf("b", "old"))
		r.store(questionsOf("bob", 3, 60<<10)...)
		r.restart(t)
		r.overfill(t)
		r.wantListed("bob2:1", "bob1:1", "old:1")
	})
}

// Covers R1862.
func TestArchiveShrinksAlthoughTheLargestFleetIsClaimed(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *fileRig) {
		r.store(startOf("ann", "claimed"))
		r.submit(history.Record{Fleet: "red", Session: "old", Text: []byte(startOf("b", "old"))})
		r.restart(t)
		r.socketWith("t-blue", helloClaiming("ann", "claimed"))
		r.overfill(t)
		r.wantListed("claimed:1")
		if _, kept := r.surface.hub.StoredFleet("red").Summaries.ExtentOf("old"); kept {
			t.Error("the archive stays over its limit")
		}
	})
}
