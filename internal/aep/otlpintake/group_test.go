package otlpintake_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// chatsInTrace is aeptest.Chats for the session "a", in a trace of the caller's choice.
func chatsInTrace(trace, from, to int) []string {
	spans := aeptest.Chats("a", from, to)
	for i := range spans {
		spans[i] = strings.Replace(spans[i], fmt.Sprintf("%032x", 1), fmt.Sprintf("%032x", trace), 1)
	}
	return spans
}

// logOfCall is a log record of one token in the session "a". It belongs to no trace.
func logOfCall(n int) string {
	return fmt.Sprintf(`{"timeUnixNano":"%d","eventName":"claude_code.api_request","attributes":[`+
		`{"key":"session.id","value":{"stringValue":"a"}},`+
		`{"key":"input_tokens","value":{"intValue":"1"}}]}`, 1767225600000000000+n*1e9)
}

// startLogs posts the log records with the numbers from to to.
func startLogs(r *aeptest.Rig, grant string, from, to int) *aeptest.Wire {
	var records []string
	for n := from; n <= to; n++ {
		records = append(records, logOfCall(n))
	}
	body := `{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"test"}}]},` +
		`"scopeLogs":[{"logRecords":[` + strings.Join(records, ",") + `]}]}]}`
	w := r.Dial()
	w.Send(fmt.Sprintf("POST /v1/logs HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer t-%s\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", grant, len(body), body))
	r.SettleNow()
	return w
}

// runsOf counts the runs of consecutive numbers in seqs, which must rise.
func runsOf(t *testing.T, seqs []int64) int {
	t.Helper()
	if len(seqs) == 0 {
		t.Fatal("no event has arrived")
	}
	runs := 1
	for i := 1; i < len(seqs); i++ {
		if seqs[i] <= seqs[i-1] {
			t.Fatalf("seq %d follows %d", seqs[i], seqs[i-1])
		}
		if seqs[i] > seqs[i-1]+1 {
			runs++
		}
	}
	return runs
}

func wantNothingHeld(r *aeptest.Rig) {
	r.T.Helper()
	if n, turns := r.Exports.Held(); n != 0 || turns != 0 {
		r.T.Errorf("%d bytes and %d turns are still held", n, turns)
	}
}

// Covers R1225, R4210.
func TestWaitingExportsOfASessionShareACommit(t *testing.T) {
	f := func(exports, spans, commits int) {
		aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
			reader := r.JoinAs("wall", `{"type":"subscribe"}`)
			before, release := len(log.Batches()), log.Hold()
			var posts []*aeptest.Wire
			for i := range exports {
				posts = append(posts, r.StartExport("blue", chatsInTrace(i+1, 1, spans)...))
			}
			release()
			for _, w := range posts {
				w.WantSoon("HTTP/1.1 200")
			}
			if got := len(log.Batches()) - before; got != commits {
				t.Errorf("%d exports of %d spans take %d commits, want %d", exports, spans, got, commits)
			}
			if runs := runsOf(t, seqsOf(reader)); runs > commits {
				t.Errorf("%d commits have %d runs of consecutive seq", commits, runs)
			}
			wantTokens(r, "blue", "a", int64(exports*spans))
			wantNothingHeld(r)
		})
	}
	f(20, 2, 2)
	f(5, 700, 3) // a group is bounded
}

// Covers R1224, R1226, R4210.
func TestARetryInTheSameCommitCountsOnce(t *testing.T) {
	f := func(fault error, want string, tokens int64, counts otlpintake.Counts) {
		aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
			release := log.Lag() // the first export is appended, but keeps its turn
			first := startLogs(r, "blue", 1, 1)
			group := []*aeptest.Wire{startLogs(r, "blue", 2, 3), startLogs(r, "blue", 2, 3), startLogs(r, "blue", 3, 4)}
			if fault != nil {
				log.Fail(fault, false)
			}
			release()
			first.WantSoon("HTTP/1.1 200")
			for _, w := range group {
				w.WantSoon(want)
			}
			wantTokens(r, "blue", "a", tokens)
			if got := r.Exports.Totals(); got != counts {
				t.Errorf("after %v: %+v", fault, got)
			}
			wantNothingHeld(r)
			startLogs(r, "blue", 1, 4).WantSoon("HTTP/1.1 200")
			wantTokens(r, "blue", "a", 4)
		})
	}
	f(nil, "HTTP/1.1 200", 4, otlpintake.Counts{Mapped: 4, Duplicate: 3})
	f(history.ErrRejected, "HTTP/1.1 503", 1, otlpintake.Counts{Mapped: 1})
	f(history.ErrTooLarge, "HTTP/1.1 503", 1, otlpintake.Counts{Mapped: 1}) // each may fit alone
}

// Covers R4210.
func TestARefusedExportLeavesNothingToItsGroup(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		release := log.Hold()
		first := startLogs(r, "slow", 1, 20) // uses up the allowance
		refused, other := startLogs(r, "slow", 21, 40), startLogs(r, "blue", 21, 25)
		release()
		first.WantSoon("HTTP/1.1 200")
		refused.WantSoon("HTTP/1.1 429")
		other.WantSoon("HTTP/1.1 200")
		wantTokens(r, "blue", "a", 25)
		wantNothingHeld(r)
	})
}

// A session's first event decides who else may publish in it, so the others must see it stored.
// Covers R4210.
func TestTheExportThatBeginsASessionGoesAlone(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		before, release := len(log.Batches()), log.Hold()
		log.Fail(history.ErrRejected, false)
		failed := startLogs(r, "blue", 1, 1)
		posts := []*aeptest.Wire{startLogs(r, "blue", 2, 2), startLogs(r, "blue", 3, 3), startLogs(r, "blue", 4, 4)}
		release()
		failed.WantSoon("HTTP/1.1 503")
		for _, w := range posts {
			w.WantSoon("HTTP/1.1 200")
		}
		if got := len(log.Batches()) - before; got != 2 {
			t.Errorf("%d commits, want one for the session's beginning and one for the rest", got)
		}
	})
}
