package store_test

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// postBatch publishes words such as "a3", for seq 3 of session a.
func postBatch(r *aeptest.Rig, words string) {
	var events []string
	for word := range strings.FieldsSeq(words) {
		events = append(events, relaytest.Event{Session: word[:1], Seq: uint64(word[1] - '0')}.JSON())
	}
	r.StartPost("blue", events...).WantSoon("HTTP/1.1 202")
}

var eventOrGap = regexp.MustCompile(`id: (\w):0:(\d)|: replay-exhausted (\w) 0:(\d)`)

// wantResumes resumes with each key, "from a3" or "after a3" (Last-Event-ID). In
// the wanted words, "!a5" is a marker whose earliest position is a5.
func wantResumes(r *aeptest.Rig, cases map[string]string) {
	r.T.Helper()
	for resume, want := range cases {
		kind, at, _ := strings.Cut(resume, " ")
		query, header := "", fmt.Sprintf("Last-Event-ID: %c:0:%c\r\n", at[0], at[1])
		if kind == "from" {
			query, header = "from="+url.QueryEscape(fmt.Sprintf(`[{"session":"%c","seq":%c}]`, at[0], at[1])), ""
		}
		text := r.StartStream("wall", query, header).Text()
		var got []string
		for _, m := range eventOrGap.FindAllStringSubmatch(text, -1) {
			got = append(got, strings.Repeat("!", len(m[3]))+strings.Join(m[1:], ""))
		}
		if got := strings.Join(got, " "); got != want {
			r.T.Errorf("%s: got %q, want %q", resume, got, want)
		}
	}
}

// Covers R817.
func TestResumeReportsWhatRetentionRemoved(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		postBatch(r, "a0 b0 b1 g0")
		log.Trim()
		postBatch(r, "a1 b2 c0")
		wantResumes(aeptest.NewHistoryRig(t, history.Config{Log: log}), map[string]string{
			"from b0":  "!b2 b2",
			"from b1":  "b2",
			"from g0":  "!g1",
			"after a0": "!b2 a1 b2 c0",
			"after a1": "b2 c0",
		})
	})
}

// Covers R810 and R817.
func TestResumeReportsADamagedBatch(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		postBatch(r, "a0 b0 a1")
		postBatch(r, "a2 a3 c0")
		postBatch(r, "b1 a4 c1 a6")
		log.Batches()[1][0].Data = nil
		wantResumes(aeptest.NewHistoryRig(t, history.Config{Log: log}), map[string]string{
			"from a0":  "a1 !a4 a4 a6",
			"from a2":  "!a4 a4 a6",
			"from a3":  "a4 a6",
			"from b0":  "b1",
			"after b0": "!c1 a1 b1 !a4 a4 c1 a6",
			"after b1": "!a4 a4 c1 a6",
			"after a4": "c1 a6",
		})
	})
}

// Covers R817.
func TestResentEventHidesNoGap(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		postBatch(r, "a0 a1 a2 a3 b0 b1 b2 b3 c0 c1 c2 d0 d1")
		log.Trim()
		postBatch(r, "a1 a2 a4 b4 b0 b2 c0 c3 d0 d2 d1")
		wantResumes(aeptest.NewHistoryRig(t, history.Config{Log: log}), map[string]string{
			"from a1":  "a2 !a4 a4",
			"from a3":  "a4",
			"from b0":  "!b2 b2 !b4 b4",
			"from c1":  "!c3 c3",
			"from d0":  "d1 d2",
			"after c0": "!c3 c3 d0 d2 d1",
		})
	})
}

// Covers R855.
func TestPositionThatTheLogNeverHeldGetsAMarker(t *testing.T) {
	aeptest.WithHistory(t, func(_ *testing.T, r *aeptest.Rig, _ *historytest.Memory) {
		postBatch(r, "a0 a1 a6 a7")
		wantResumes(r, map[string]string{
			"from a1": "a6 a7",
			"from a3": "!a6 a6 a7",
			"from a5": "a6 a7",
			"from a9": "",
		})
	})
}

// Covers R804.
func TestResumingFromBeforeTheHistoryReportsAGap(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		r.StartPost("blue", aeptest.Notice(5, 0)) // as if retention had removed the others
		r = aeptest.NewHistoryRig(t, history.Config{Log: log})
		for seq, want := range map[int]bool{3: true, 4: false} {
			got := r.StartStream("blue", "", fmt.Sprintf("Last-Event-ID: s:0:%d\r\n", seq)).WantSoon(`"seq":5`)
			if strings.Contains(got, "replay-exhausted") != want {
				t.Errorf("after %d: %q, want a gap: %t", seq, got, want)
			}
		}
	})
}

// Covers R1241.
func TestReportedSessionHasOnlyRealGaps(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		postBatch(r, "a0")
		log.Trim()
		postBatch(r, "a1")
		r.StartPost("blue", aeptest.ReportedTokens("x", 100, 1), aeptest.ReportedTokens("y", 200, 1), aeptest.ReportedTokens("z", 300, 1)).WantSoon("HTTP/1.1 202")
		r = aeptest.NewHistoryRig(t, history.Config{Log: log})
		resume := func(id string) string { return r.StartStream("wall", "", "Last-Event-ID: "+id+"\r\n").Text() }
		aeptest.WantParts(t, resume("s.otel:0:100"), "!replay-exhausted", "!id: a:", "id: s.otel:0:200", "id: s.otel:0:300")
		aeptest.WantParts(t, resume("a:0:0"), "!replay-exhausted s.otel", "id: s.otel:0:100")
		aeptest.WantParts(t, resume("s.otel:0:50"), "replay-exhausted s.otel 0:100")
	})
}
