package summary_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R845.
func TestOpenQuestionsAreForgottenLast(t *testing.T) {
	t.Parallel()
	r := aeptest.NewQueryRig(t)
	loud, calm := r.Hub.StoredFleet(auth.DefaultFleet), r.Hub.StoredFleet("calm")
	write := func(f *hub.Fleet, name, typ string) {
		r.Store.Ingest(f, f.Key.Entry(aeptest.Parsed(t, aeptest.SentBy(strings.Repeat("a", 1000), name+strings.Repeat("n", 1000), typ))))
	}
	kept := func(f *hub.Fleet, name string) bool {
		_, ok := f.Summaries.ExtentOf(name + strings.Repeat("n", 1000))
		return ok
	}
	write(calm, "quiet", "session.started")
	write(loud, "quiet", "session.started")
	write(loud, "waits", "attention.requested")
	for i := range 4000 {
		write(loud, fmt.Sprint(i), "session.started")
	}
	if kept(loud, "quiet") || !kept(loud, "waits") || !kept(loud, "3999") {
		t.Error("the oldest summary without a question must go first")
	}
	r.Get("/sessions?since=1d&limit=1", `"incomplete":true`)
	for i := range 2000 {
		write(loud, fmt.Sprint("q", i), "attention.requested")
	}
	if kept(loud, "3999") || kept(loud, "waits") || !kept(loud, "q1999") || !kept(calm, "quiet") || r.Surface.SummaryBytes() > ruleMinSummaryBytes {
		t.Errorf("the wrong summaries are kept, in %d bytes", r.Surface.SummaryBytes())
	}
	if r.Hub.DropSessions(); r.Surface.SummaryBytes() != 0 {
		t.Errorf("%d bytes are left", r.Surface.SummaryBytes())
	}
}

// Covers R844, R846.
func TestOpenQuestionsOutliveTheirBuffers(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	question := aeptest.Typed(0, "attention.requested", `,"team":"x","run":"r"`)
	r.Post(question, aeptest.Typed(1, "progress.status", `,"team":"x"`))
	evict := func(prefix string) {
		for i := range 20 {
			r.Post(aeptest.StartOf("b", fmt.Sprint(prefix, i)))
		}
	}
	evict("a")
	want := `"state":"waiting","events":0,"position":{"session":"s","epoch":0,"seq":1},"last_event":` + question + `,"open_questions":1`
	for _, filter := range []string{`{}`, `{"team":"x"}`, `{"agent":"a","severity":"info","epoch":0,"session":"s"}`} {
		r.Get("/sessions?filter="+filter, want)
	}
	for _, filter := range []string{`{"team":"y"}`, `{"run":"r"}`, `{"type":"attention.*"}`, `{"session":"t"}`, `{"severity":"warning"}`} {
		r.Get("/sessions?filter="+filter, `"sessions":[]`)
		r.Get("/sessions?since=1d&filter="+filter, `"sessions":[]`)
	}
	r.Post(aeptest.Typed(2, "progress.status", ""))
	r.Get("/sessions", `"state":"waiting","events":1`, question)
	r.Get(`/sessions?since=1d&filter={"type":"progress.status"}`, `"state":"active","events":1`)
	r.Post(aeptest.Typed(3, "attention.answered", `,"subject":"e0"`))
	evict("b")
	r.Post(question)
	r.Get("/sessions?limit=1", `"session":"s","agent":"a","state":"active"`)
}
