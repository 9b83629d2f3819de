package otlpintake_test

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// wantTokens checks the total of a session's row.
func wantTokens(r *aeptest.Rig, fleet, session string, want int64) {
	r.T.Helper()
	var row struct {
		Usage struct {
			InputTokens int64 `json:"input_tokens"`
		}
	}
	if f := r.Hub.Find(fleet); f != nil {
		_ = json.Unmarshal([]byte(r.RowText(f, session+aep.ReportedSuffix, aep.NoCeiling)), &row)
	}
	got := row.Usage.InputTokens
	if got != want {
		r.T.Errorf("session %s of fleet %s has %d tokens, want %d", session, fleet, got, want)
	}
}

// seqsOf returns the seq of the events that a socket has received since it last looked.
func seqsOf(w *aeptest.Wire) (seqs []int64) {
	for _, frame := range w.Frames() {
		if _, rest, ok := strings.Cut(frame, `"seq":`); ok {
			seq, _ := strconv.ParseInt(rest[:strings.IndexAny(rest, ",}")], 10, 64)
			seqs = append(seqs, seq)
		}
	}
	return seqs
}

// Covers R1221.
func TestAnExportKeepsToItsGrant(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		aeptest.WantInOrder(t, r.StartExport("nobody", aeptest.Chats("a", 1, 1)...).Text(), " 401 ", "Bearer", `"code":16`)
		aeptest.WantInOrder(t, r.StartExport("wall", aeptest.Chats("a", 1, 1)...).Text(), " 403 ", `"code":7`, "publish")
		aeptest.WantInOrder(t, r.StartExport("ann", aeptest.Chats("b", 1, 1)...).Text(), " 403 ", "filter")
		r.Export("red", aeptest.Chats("a", 1, 3)...)

		var access auth.Access
		spec := auth.GrantSpec{Name: "one", Fleet: "blue", May: []string{"publish"}, Filter: `{"session":"a.otel"}`}
		if err := access.Add("t-one", spec); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Config.Auth.Load(nil, &access); err != nil {
			t.Fatal(err)
		}
		aeptest.WantInOrder(t, r.StartExport("one", append(aeptest.Chats("b", 1, 1), aeptest.Chats("a", 2, 3)...)...).Text(), // ids that red has
			" 200 ", `"partialSuccess":{"rejectedSpans":"1"`, "filter")
		wantTokens(r, "blue", "a", 2)
		wantTokens(r, "blue", "b", 0)
		wantTokens(r, "red", "a", 3)
	})
}

// Covers R1231.
func TestExportsAreCountedInRecords(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		like := func(id int, operation string) string {
			return strings.Replace(relaytest.ChatSpan("a", id), `"chat"`, strconv.Quote(operation), 1)
		}
		tool, malformed := like(1, "execute_tool"), strings.Replace(like(2, "chat"), `"spanId"`, `"other"`, 1) // a tool's span is two events
		aeptest.WantInOrder(t, r.StartExport("blue", tool, like(3, "other"), malformed).Text(), " 200 ", `"rejectedSpans":"1"`, "span id")
		r.Export("blue", tool)
		aeptest.WantInOrder(t, r.StartExport("ann", like(4, "execute_tool")).Text(), " 403 ")
		if c := r.Surface.Counters(); c.EventsIn != 2 || c.Exported != (otlpintake.Counts{Mapped: 1, Dropped: 1, Duplicate: 1, Rejected: 2}) {
			t.Errorf("%d events of %+v", c.EventsIn, c.Exported)
		}
	})
}

// Covers R1223.
func TestAnExportAboveTheBurstPassesWhenTheAllowanceIsFull(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.Export("slow", aeptest.Chats("a", 1, 20)...)
		r.Export("slow", aeptest.Chats("a", 1, 20)...) // duplicates cost nothing
		answer := r.StartExport("slow", aeptest.Chats("a", 21, 40)...).Text()
		aeptest.WantInOrder(t, answer, " 429 ", "Retry-After: ", `"code":8`, "events_per_second")
		_, wait, _ := strings.Cut(answer, "Retry-After: ")
		wait, _, _ = strings.Cut(wait, "\r")
		seconds, _ := strconv.Atoi(wait)
		r.Pass(time.Duration(seconds) * time.Second)
		r.Export("slow", aeptest.Chats("a", 21, 40)...)
		wantTokens(r, "blue", "a", 40)
	})
}

// Covers R1225.
func TestReportedEventsAreNumberedByTheClock(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		reader, now := r.JoinAs("wall", `{"type":"subscribe"}`), r.Clock.Now().UnixMicro()
		var posts []*aeptest.Wire
		for i := range 10 { // at once, while the clock stands still
			posts = append(posts, r.SendExport("blue", aeptest.Chats("a", 30*i+1, 30*i+30)...))
		}
		r.SettleNow()
		for _, w := range posts {
			aeptest.WantInOrder(t, w.Text(), " 200 ")
		}
		seqs := seqsOf(reader)
		for i, seq := range seqs {
			if seq != now+int64(i) {
				t.Fatalf("event %d has seq %d, want %d", i, seq, now+int64(i))
			}
		}
		wantTokens(r, "blue", "a", 300)

		r.Pass(time.Second)
		r.Export("blue", aeptest.Chats("a", 301, 301)...)
		if got := seqsOf(reader); len(got) == 0 || got[0] != now+1e6 {
			t.Errorf("a second after %d: %d", now, got)
		}
	})
}

// Covers R1224, R1226, R1231.
func TestARetryWaitsForItsFirstAttempt(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		release := log.Hold()
		first, gone := r.StartExport("blue", aeptest.Chats("a", 1, 2)...), r.StartExport("blue", aeptest.Chats("b", 1, 1)...)
		gone.Reset()
		first.WantSilence()
		time.Sleep(history.DefaultWait)
		r.Pass(history.DefaultWait)
		first.WantSoon("HTTP/1.1 503", "Retry-After: 1", `"code":14`)
		same, more := r.StartExport("blue", aeptest.Chats("a", 1, 2)...), r.StartExport("blue", aeptest.Chats("a", 1, 3)...)
		same.WantSilence()
		release()
		same.WantSoon("HTTP/1.1 200")
		more.WantSoon("HTTP/1.1 200")
		wantTokens(r, "blue", "a", 3)
		wantTokens(r, "blue", "b", 1)
		if c := r.Surface.Counters(); c.Exported != (otlpintake.Counts{Mapped: 4, Duplicate: 4}) || c.IDConflicts != 0 {
			t.Errorf("counters: %+v", c)
		}
		if n, turns := r.Exports.Held(); n != 0 || turns != 0 {
			t.Errorf("%d bytes and %d turns are still held", n, turns)
		}
	})
}

// Covers R1222.
func TestOnlyAFailureThatCanPassIsRetried(t *testing.T) {
	for err, want := range map[error]string{history.ErrTooLarge: " 413 ", history.ErrRejected: " 503 "} {
		aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
			log.Fail(err, false)
			r.StartExport("blue", aeptest.Chats("a", 1, 2)...).WantSoon(want)
			r.Export("blue", aeptest.Chats("a", 1, 2)...) // the failed attempt holds no id
			wantTokens(r, "blue", "a", 2)
			r.Config.Exports.Records = 1
			r.StartExport("blue", aeptest.Chats("a", 3, 4)...).WantSoon(" 413 ", "AEP_MAX_BATCH")
			r.Surface.SealRequests()
			r.StartExport("blue", aeptest.Chats("b", 3, 3)...).WantSoon(" 503 ", "Retry-After")
		})
	}
}

// Covers R1227.
func TestIDsOutlastTheBufferAndARestart(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		r.Export("blue", aeptest.Chats("a", 1, 1100)...) // the buffer keeps 1,000
		r.Export("blue", aeptest.Chats("a", 1, 5)...)
		wantTokens(r, "blue", "a", 1100)

		r = r.Restart(t, log) // its clock is behind the session
		highest, reader := r.Hub.Find("blue").HighestSeq("a.otel"), r.JoinAs("wall", `{"type":"subscribe"}`)
		r.Export("blue", aeptest.Chats("a", 1, 1101)...)
		wantTokens(r, "blue", "a", 1101)
		if got := seqsOf(reader); !slices.Equal(got, []int64{highest + 1}) {
			t.Errorf("after %d: %d", highest, got)
		}

		f := r.Hub.Find("blue")
		r.Export("blue", aeptest.Chats("b", 1, 2)...)
		r.Hub.DropSession(f, "b.otel", summary.Place{})
		r.Export("blue", aeptest.Chats("b", 1, 1)...)
		wantTokens(r, "blue", "b", 1)
	})
}

// Covers R1228, R1229.
func TestARetryOnAnotherNodeCountsOnce(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, one *aeptest.Rig, log *historytest.Memory) {
		two := aeptest.NewHistoryRig(t, history.Config{Log: log})
		two.Pass(time.Minute)
		one.Export("blue", aeptest.Chats("a", 1, 2)...)
		batches, release := len(log.Batches()), log.Lag()
		late := one.StartExport("blue", aeptest.Chats("a", 3, 3)...) // stored, but no node has read it
		retry := two.StartExport("blue", aeptest.Chats("a", 1, 3)...)
		release()
		late.WantSoon(" 200 ")
		retry.WantSoon(" 200 ")
		if n := len(log.Batches()) - batches; n != 1 {
			t.Errorf("the record and its retry make %d batches", n)
		}

		reader := two.JoinAs("wall", `{"type":"subscribe"}`)
		release = log.Hold()
		first, retry := one.StartExport("blue", aeptest.Chats("a", 4, 4)...), two.StartExport("blue", aeptest.Chats("a", 4, 4)...)
		release()
		first.WantSoon(" 200 ")
		retry.WantSoon(" 200 ")
		for _, node := range []*aeptest.Rig{one, two, aeptest.NewHistoryRig(t, history.Config{Log: log})} {
			wantTokens(node, "blue", "a", 4)
		}
		if got := seqsOf(reader); len(got) != 1 {
			t.Errorf("a live reader gets %d", got)
		}

		two.Export("blue", aeptest.Chats("a", 5, 5)...) // by its clock, whichever node has won above
		three := aeptest.NewHistoryRig(t, history.Config{Log: log})
		release = log.Hold() // these two clocks are behind the session, so both nodes choose one seq
		first, retry = one.StartExport("blue", aeptest.Chats("a", 6, 6)...), three.StartExport("blue", aeptest.Chats("a", 7, 7)...)
		release()
		first.WantSoon(" 200 ")
		retry.WantSoon(" 200 ")
		two.Settle()
		if got := seqsOf(reader); len(got) != 3 || got[1] != got[2] {
			t.Errorf("the nodes chose %d", got)
		}
		wantTokens(two, "blue", "a", 7)
	})
}

// Covers R1230.
func TestExportsNeverHoldALoop(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		proceed := make(chan struct{})
		for range 4 { // every decoder is busy, for as long as the test likes
			go r.Exports.Compute(r.Hub.StoredFleet("red"), func(*share.Turn) { <-proceed })
		}
		synctest.Wait()
		spans := aeptest.Chats("a", 1, 500)
		waiting, broken := r.StartExport("blue", spans...), r.StartExport("blue", "not JSON")
		r.StartPost("blue", aeptest.Notice(1, 0)).WantSoon(" 202 ")
		waiting.WantSilence()
		broken.WantSilence() // so the loop has not looked at it
		close(proceed)
		waiting.WantSoon(" 200 ")
		broken.WantSoon(" 400 ", `"code":3`)
	})
}

// Covers R2362.
func TestALargeExportCountsAsInputUntilItIsStored(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		input, release := r.Worker.Budget(), log.Hold()
		w := r.StartExport("blue", relaytest.ChatSpan("a", 1)+strings.Repeat(" ", 10<<20))
		w.WantSilence()
		if held, _ := r.Exports.Held(); held>>20 != 8 || input.UsedBytes()>>20 != 2 {
			t.Errorf("%d bytes count as an export, and %d as input", held, input.UsedBytes())
		}
		w.Reset()
		release()
		r.Settle()
		wantTokens(r, "blue", "a", 1)
		if n := input.UsedBytes(); n != 0 {
			t.Errorf("%d bytes are still held", n)
		}
	})
}
