package aepserver

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// reported returns an event of session s.otel that happened some seconds after a start.
func reported(id string, seq int, typ string, seconds float64, members string) string {
	at := time.Unix(1_700_000_000, int64(seconds*1e9)).UTC().Format(time.RFC3339Nano)
	return fmt.Sprintf(`{"aep":"0.1","id":%q,"type":%q,"time":%q,"source":"x","agent":"a","session":"s.otel","seq":%d%s}`, id, typ, at, seq, members)
}

func reportedTokens(id string, seq, tokens int) string {
	return reported(id, seq, aep.TypeUsage, 0, fmt.Sprintf(`,"data":{"gen_ai.usage.input_tokens":%d}`, tokens))
}

// wantReported checks both the row of session s.otel and the list.
func (r rowRig) wantReported(parts ...string) {
	r.t.Helper()
	wantParts(r.t, r.frameOf(r.f, "s.otel", aep.NoCeiling), parts...)
	wantParts(r.t, r.get("/sessions?filter="+url.QueryEscape(`{"session":"s.otel"}`)), parts...)
}

// Covers R1242.
func TestReportedUsageCountsOnceForEachID(t *testing.T) {
	r := newRowRig(t)
	r.write(reportedTokens("a", 1000, 1))
	size := r.surface.SummaryBytes()
	for i := range 2 * ruleMaxSeenRanges {
		r.write(reportedTokens(fmt.Sprint(i), 2000+100*i, 0))
	}
	if grown := r.surface.SummaryBytes() - size; grown != 0 {
		t.Errorf("the summary has grown by %d bytes", grown)
	}
	// Another node numbers records between these, before them, and at the same position.
	r.write(reportedTokens("b", 2050, 10), reportedTokens("c", 900, 100), reportedTokens("d", 1000, 1000))
	r.wantReported(`"input_tokens":1111}`)
	r.write(reportedTokens("b", 2050, 10), reportedTokens("c", 99_000, 100), reportedTokens("d", 800, 1000))
	r.wantReported(`"input_tokens":1111}`)
	r.get("/sessions?since=1d", fmt.Sprintf(`"events":%d,`, 4+2*ruleMaxSeenRanges))
	r.get("/sessions?filter="+url.QueryEscape(`{"id":["a","d"]}`), `"input_tokens":1001}`)
}

// Covers R1243.
func TestReportedStateGoesByTime(t *testing.T) {
	r := newRowRig(t)
	seq := 0
	write := func(typ, run string, seconds float64) {
		seq += 100
		r.write(reported(fmt.Sprint(seq), seq, typ, seconds, `,"run":"`+run+`","data":{"tool":{"name":"Bash"}}`))
	}
	write("tool.requested", "r1", 1)
	r.wantReported(`"state":"active"`, `"tool":"Bash"`)
	write("tool.completed", "r1", 2)
	write("run.started", "r1", 0)
	write("run.finished", "r1", 5)
	r.wantReported(`"state":"idle"`, `!"tool":"Bash"`)
	write("tool.requested", "r1", 3) // its export was retried
	r.wantReported(`"state":"idle"`, `!"tool":"Bash"`)
	write("tool.completed", "r1", 5.001)
	r.wantReported(`"state":"idle"`)
	write("tool.completed", "r2", 7)
	r.wantReported(`"state":"active"`)
	write("run.started", "r2", 6)
	write("run.finished", "r2", 8)
	r.wantReported(`"state":"idle"`)
}

// Covers R1244.
func TestReportedSessionLapses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRowRig(t)
		r.Watches.NoteChanges(true)
		r.write(reported("a", 100, "tool.requested", 0, `,"data":{"tool":{"name":"Bash"}}`), typed(0, "run.started", ""))
		time.Sleep(ruleReportsFor - time.Second)
		r.write(typed(1, "progress.status", "")) // of the same source
		r.wantChanges(true, "s", "s.otel")
		r.wantReported(`"state":"active"`, `"heard":true`, `"tool":"Bash"`)
		time.Sleep(time.Second)
		r.wantChanges(true, "s.otel")
		r.wantReported(`"state":"idle"`, `"since":"2000-01-01T00:10:00Z","heard":false`, `!"tool":"Bash"`)
		time.Sleep(ruleReportsFor)
		r.want(`"state":"active"`)
		r.write(reportedTokens("b", 200, 1))
		r.wantReported(`"state":"active"`, `"since":"2000-01-01T00:20:00Z","heard":true`)
	})
}

// Covers R1241.
func TestReportedSessionHasOnlyRealGaps(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		r.postBatch("a0")
		log.Trim()
		r.postBatch("a1")
		r.startPost("blue", reportedTokens("x", 100, 1), reportedTokens("y", 200, 1), reportedTokens("z", 300, 1)).wantSoon("HTTP/1.1 202")
		r = newHistoryRig(t, history.Config{Log: log})
		resume := func(id string) string { return r.startStream("wall", "", "Last-Event-ID: "+id+"\r\n").text() }
		wantParts(t, resume("s.otel:0:100"), "!replay-exhausted", "!id: a:", "id: s.otel:0:200", "id: s.otel:0:300")
		wantParts(t, resume("a:0:0"), "!replay-exhausted s.otel", "id: s.otel:0:100")
		wantParts(t, resume("s.otel:0:50"), "replay-exhausted s.otel 0:100")
	})
}

// Covers R1241.
func TestPageSaysThatAReportedSessionBeganEarlier(t *testing.T) {
	r := newRowRig(t)
	r.write(reportedTokens("a", 100, 1), reportedTokens("b", 200, 1))
	const page = "/sessions/events?session=s.otel"
	wantParts(t, r.get(page), "!incomplete")
	r.f.Buffers.Delete("s.otel") // as an eviction does, it leaves the summary
	r.write(reportedTokens("c", 300, 1), reportedTokens("d", 400, 1))
	wantParts(t, r.get(page), `"incomplete":true`)
	if text := r.get(page + "&last=1"); strings.Contains(text, "incomplete") {
		t.Errorf("a page that is not the earliest: %s", text)
	}
}
