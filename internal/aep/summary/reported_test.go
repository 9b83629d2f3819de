package summary_test

import (
	"fmt"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// wantReported checks both the row of session s.otel and the list.
func wantReported(r aeptest.RowRig, parts ...string) {
	r.T.Helper()
	aeptest.WantParts(r.T, r.RowText(r.Fleet, "s.otel", aep.NoCeiling), parts...)
	aeptest.WantParts(r.T, r.Get("/sessions?filter="+url.QueryEscape(`{"session":"s.otel"}`)), parts...)
}

// Covers R1242.
func TestReportedUsageCountsOnceForEachID(t *testing.T) {
	r := aeptest.NewRowRig(t)
	r.Write(aeptest.ReportedTokens("a", 1000, 1))
	size := r.Surface.SummaryBytes()
	for i := range 2 * ruleMaxSeenRanges {
		r.Write(aeptest.ReportedTokens(fmt.Sprint(i), 2000+100*i, 0))
	}
	if grown := r.Surface.SummaryBytes() - size; grown != 0 {
		t.Errorf("the summary has grown by %d bytes", grown)
	}
	// Another node numbers records between these, before them, and at the same position.
	r.Write(aeptest.ReportedTokens("b", 2050, 10), aeptest.ReportedTokens("c", 900, 100), aeptest.ReportedTokens("d", 1000, 1000))
	wantReported(r, `"input_tokens":1111}`)
	r.Write(aeptest.ReportedTokens("b", 2050, 10), aeptest.ReportedTokens("c", 99_000, 100), aeptest.ReportedTokens("d", 800, 1000))
	wantReported(r, `"input_tokens":1111}`)
	r.Get("/sessions?since=1d", fmt.Sprintf(`"events":%d,`, 4+2*ruleMaxSeenRanges))
	r.Get("/sessions?filter="+url.QueryEscape(`{"id":["a","d"]}`), `"input_tokens":1001}`)
}

// Covers R1243.
func TestReportedStateGoesByTime(t *testing.T) {
	r := aeptest.NewRowRig(t)
	seq := 0
	write := func(typ, run string, seconds float64) {
		seq += 100
		r.Write(aeptest.Reported(fmt.Sprint(seq), seq, typ, seconds, `,"run":"`+run+`","data":{"tool":{"name":"Bash"}}`))
	}
	write("tool.requested", "r1", 1)
	wantReported(r, `"state":"active"`, `"tool":"Bash"`)
	write("tool.completed", "r1", 2)
	write("run.started", "r1", 0)
	write("run.finished", "r1", 5)
	wantReported(r, `"state":"idle"`, `!"tool":"Bash"`)
	write("tool.requested", "r1", 3) // its export was retried
	wantReported(r, `"state":"idle"`, `!"tool":"Bash"`)
	write("tool.completed", "r1", 5.001)
	wantReported(r, `"state":"idle"`)
	write("tool.completed", "r2", 7)
	wantReported(r, `"state":"active"`)
	write("run.started", "r2", 6)
	write("run.finished", "r2", 8)
	wantReported(r, `"state":"idle"`)
}

// Covers R1244.
func TestReportedSessionFallsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewRowRig(t)
		r.Watches.NoteChanges(true)
		r.Write(aeptest.Reported("a", 100, "tool.requested", 0, `,"data":{"tool":{"name":"Bash"}}`), aeptest.Typed(0, "run.started", ""))
		time.Sleep(ruleReportsFor - time.Second)
		r.Write(aeptest.Typed(1, "progress.status", "")) // of the same source
		wantChanges(r, true, "s", "s.otel")
		wantReported(r, `"state":"active"`, `"heard":true`, `"tool":"Bash"`)
		time.Sleep(time.Second)
		wantChanges(r, true, "s.otel")
		wantReported(r, `"state":"idle"`, `"since":"2000-01-01T00:10:00Z","heard":false`, `!"tool":"Bash"`)
		time.Sleep(ruleReportsFor)
		wantRow(r, `"state":"active"`)
		r.Write(aeptest.ReportedTokens("b", 200, 1))
		wantReported(r, `"state":"active"`, `"since":"2000-01-01T00:20:00Z","heard":true`)
	})
}
