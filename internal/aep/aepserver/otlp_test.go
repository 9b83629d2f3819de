package aepserver

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// chats returns the spans from one number to another of a session's model requests.
// Each reports one input token.
func chats(session string, from, to int) (spans []string) {
	for id := from; id <= to; id++ {
		spans = append(spans, relaytest.ChatSpan(session, id))
	}
	return spans
}

// startExport posts spans, and lets the relay work on them.
func (r *rig) startExport(name string, spans ...string) *wire {
	w := r.sendExport(name, spans...)
	r.settleNow()
	return w
}

func (r *rig) sendExport(name string, spans ...string) *wire {
	w, body := r.dial(), relaytest.Traces(spans...)
	w.send(fmt.Sprintf("POST /v1/traces HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer t-%s\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", name, len(body), body))
	return w
}

func (r *rig) export(name string, spans ...string) {
	r.t.Helper()
	wantInOrder(r.t, r.startExport(name, spans...).text(), "HTTP/1.1 200", "\r\n\r\n{}")
}

// wantTokens checks the total of a session's row.
func (r *rig) wantTokens(fleet, session string, want int64) {
	r.t.Helper()
	var row struct {
		Usage struct {
			InputTokens int64 `json:"input_tokens"`
		}
	}
	if f := r.Hub.Find(fleet); f != nil {
		_ = json.Unmarshal([]byte(r.frameOf(f, session+aep.ReportedSuffix, aep.NoCeiling)), &row)
	}
	got := row.Usage.InputTokens
	if got != want {
		r.t.Errorf("session %s of fleet %s has %d tokens, want %d", session, fleet, got, want)
	}
}

// seqs returns the seq of the events that a socket has received since it last looked.
func (w *wire) seqs() (seqs []int64) {
	for _, frame := range w.frames() {
		if _, rest, ok := strings.Cut(frame, `"seq":`); ok {
			seq, _ := strconv.ParseInt(rest[:strings.IndexAny(rest, ",}")], 10, 64)
			seqs = append(seqs, seq)
		}
	}
	return seqs
}

// Covers R1221.
func TestAnExportKeepsToItsGrant(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		wantInOrder(t, r.startExport("nobody", chats("a", 1, 1)...).text(), " 401 ", "Bearer", `"code":16`)
		wantInOrder(t, r.startExport("wall", chats("a", 1, 1)...).text(), " 403 ", `"code":7`, "publish")
		wantInOrder(t, r.startExport("ann", chats("b", 1, 1)...).text(), " 403 ", "filter")
		r.export("red", chats("a", 1, 3)...)

		var access auth.Access
		spec := auth.GrantSpec{Name: "one", Fleet: "blue", May: []string{"publish"}, Filter: `{"session":"a.otel"}`}
		if err := access.Add("t-one", spec); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Config.Auth.Load(nil, &access); err != nil {
			t.Fatal(err)
		}
		wantInOrder(t, r.startExport("one", append(chats("b", 1, 1), chats("a", 2, 3)...)...).text(), // ids that red has
			" 200 ", `"partialSuccess":{"rejectedSpans":"1"`, "filter")
		r.wantTokens("blue", "a", 2)
		r.wantTokens("blue", "b", 0)
		r.wantTokens("red", "a", 3)
	})
}

// Covers R1231.
func TestExportsAreCountedInRecords(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		like := func(id int, operation string) string {
			return strings.Replace(relaytest.ChatSpan("a", id), `"chat"`, strconv.Quote(operation), 1)
		}
		tool, malformed := like(1, "execute_tool"), strings.Replace(like(2, "chat"), `"spanId"`, `"other"`, 1) // a tool's span is two events
		wantInOrder(t, r.startExport("blue", tool, like(3, "other"), malformed).text(), " 200 ", `"rejectedSpans":"1"`, "span id")
		r.export("blue", tool)
		wantInOrder(t, r.startExport("ann", like(4, "execute_tool")).text(), " 403 ")
		if c := r.surface.Counters(); c.EventsIn != 2 || c.Exported != (otlpintake.Counts{Mapped: 1, Dropped: 1, Duplicate: 1, Rejected: 2}) {
			t.Errorf("%d events of %+v", c.EventsIn, c.Exported)
		}
	})
}

// Covers R1223.
func TestAnExportAboveTheBurstPassesWhenTheAllowanceIsFull(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.export("slow", chats("a", 1, 20)...)
		r.export("slow", chats("a", 1, 20)...) // duplicates cost nothing
		answer := r.startExport("slow", chats("a", 21, 40)...).text()
		wantInOrder(t, answer, " 429 ", "Retry-After: ", `"code":8`, "events_per_second")
		_, wait, _ := strings.Cut(answer, "Retry-After: ")
		wait, _, _ = strings.Cut(wait, "\r")
		seconds, _ := strconv.Atoi(wait)
		r.pass(time.Duration(seconds) * time.Second)
		r.export("slow", chats("a", 21, 40)...)
		r.wantTokens("blue", "a", 40)
	})
}

// Covers R1225.
func TestReportedEventsAreNumberedByTheClock(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		reader, now := r.joinAs("wall", `{"type":"subscribe"}`), r.clock.Now().UnixMicro()
		var posts []*wire
		for i := range 10 { // at once, while the clock stands still
			posts = append(posts, r.sendExport("blue", chats("a", 30*i+1, 30*i+30)...))
		}
		r.settleNow()
		for _, w := range posts {
			wantInOrder(t, w.text(), " 200 ")
		}
		seqs := reader.seqs()
		for i, seq := range seqs {
			if seq != now+int64(i) {
				t.Fatalf("event %d has seq %d, want %d", i, seq, now+int64(i))
			}
		}
		r.wantTokens("blue", "a", 300)

		r.pass(time.Second)
		r.export("blue", chats("a", 301, 301)...)
		if got := reader.seqs(); len(got) == 0 || got[0] != now+1e6 {
			t.Errorf("a second after %d: %d", now, got)
		}
	})
}

// Covers R1224, R1226, R1231.
func TestARetryWaitsForItsFirstAttempt(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		release := log.Hold()
		first, gone := r.startExport("blue", chats("a", 1, 2)...), r.startExport("blue", chats("b", 1, 1)...)
		gone.Reset()
		first.wantSilence()
		time.Sleep(history.DefaultWait)
		r.pass(history.DefaultWait)
		first.wantSoon("HTTP/1.1 503", "Retry-After: 1", `"code":14`)
		same, more := r.startExport("blue", chats("a", 1, 2)...), r.startExport("blue", chats("a", 1, 3)...)
		same.wantSilence()
		release()
		same.wantSoon("HTTP/1.1 200")
		more.wantSoon("HTTP/1.1 200")
		r.wantTokens("blue", "a", 3)
		r.wantTokens("blue", "b", 1)
		if c := r.surface.Counters(); c.Exported != (otlpintake.Counts{Mapped: 4, Duplicate: 4}) || c.IDConflicts != 0 {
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
		withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
			log.Fail(err, false)
			r.startExport("blue", chats("a", 1, 2)...).wantSoon(want)
			r.export("blue", chats("a", 1, 2)...) // the failed attempt holds no id
			r.wantTokens("blue", "a", 2)
			r.Config.Exports.Records = 1
			r.startExport("blue", chats("a", 3, 4)...).wantSoon(" 413 ", "AEP_MAX_BATCH")
			r.surface.SealRequests()
			r.startExport("blue", chats("b", 3, 3)...).wantSoon(" 503 ", "Retry-After")
		})
	}
}

// Covers R1222.
func TestTheConnectionsOwnRefusalsAreRetried(t *testing.T) {
	r := newRig(t, 100)
	const head = "POST /v1/logs HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-protobuf\r\nContent-Length: 200\r\n\r\n"
	stalled, large := r.dial(), r.dial()
	stalled.send(head + "x")
	large.send(head + strings.Repeat("x", 200))
	r.pass(serve.BodyWindow + tick)
	busy := Busy(&http1.Head{Method: []byte("POST"), Path: []byte("/v1/traces")}, "full")
	for _, w := range []*wire{stalled, large} {
		wantInOrder(t, w.text(), " 503 ", "application/x-protobuf", "Retry-After: 1", "\r\n\r\n\x08\x0e")
	}
	wantInOrder(t, string(http1.AppendResponse(nil, busy, nil)), " 503 ", "Retry-After: 1", `{"code":14,"message":"full"}`)
}

// Covers R1227.
func TestIDsOutlastTheBufferAndARestart(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		r.export("blue", chats("a", 1, 1100)...) // the buffer keeps 1,000
		r.export("blue", chats("a", 1, 5)...)
		r.wantTokens("blue", "a", 1100)

		r = r.restart(t, log) // its clock is behind the session
		highest, reader := r.Hub.Find("blue").HighestSeq("a.otel"), r.joinAs("wall", `{"type":"subscribe"}`)
		r.export("blue", chats("a", 1, 1101)...)
		r.wantTokens("blue", "a", 1101)
		if got := reader.seqs(); !slices.Equal(got, []int64{highest + 1}) {
			t.Errorf("after %d: %d", highest, got)
		}

		f := r.Hub.Find("blue")
		r.export("blue", chats("b", 1, 2)...)
		r.Hub.DropSession(f, "b.otel", summary.Place{})
		r.export("blue", chats("b", 1, 1)...)
		r.wantTokens("blue", "b", 1)
	})
}

// Covers R1228, R1229.
func TestARetryOnAnotherNodeCountsOnce(t *testing.T) {
	withHistory(t, func(t *testing.T, one *rig, log *historytest.Memory) {
		two := newHistoryRig(t, history.Config{Log: log})
		two.pass(time.Minute)
		one.export("blue", chats("a", 1, 2)...)
		batches, release := len(log.Batches()), log.Lag()
		late := one.startExport("blue", chats("a", 3, 3)...) // stored, but no node has read it
		retry := two.startExport("blue", chats("a", 1, 3)...)
		release()
		late.wantSoon(" 200 ")
		retry.wantSoon(" 200 ")
		if n := len(log.Batches()) - batches; n != 1 {
			t.Errorf("the record and its retry make %d batches", n)
		}

		reader := two.joinAs("wall", `{"type":"subscribe"}`)
		release = log.Hold()
		first, retry := one.startExport("blue", chats("a", 4, 4)...), two.startExport("blue", chats("a", 4, 4)...)
		release()
		first.wantSoon(" 200 ")
		retry.wantSoon(" 200 ")
		for _, node := range []*rig{one, two, newHistoryRig(t, history.Config{Log: log})} {
			node.wantTokens("blue", "a", 4)
		}
		if got := reader.seqs(); len(got) != 1 {
			t.Errorf("a live reader gets %d", got)
		}

		two.export("blue", chats("a", 5, 5)...) // by its clock, whichever node has won above
		three := newHistoryRig(t, history.Config{Log: log})
		release = log.Hold() // these two clocks are behind the session, so both nodes choose one seq
		first, retry = one.startExport("blue", chats("a", 6, 6)...), three.startExport("blue", chats("a", 7, 7)...)
		release()
		first.wantSoon(" 200 ")
		retry.wantSoon(" 200 ")
		two.settle()
		if got := reader.seqs(); len(got) != 3 || got[1] != got[2] {
			t.Errorf("the nodes chose %d", got)
		}
		two.wantTokens("blue", "a", 7)
	})
}

// Covers R1230.
func TestExportsNeverHoldALoop(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		proceed := make(chan struct{})
		for range 4 { // every decoder is busy, for as long as the test likes
			go r.Exports.Compute(r.Hub.StoredFleet("red"), func(*share.Turn) { <-proceed })
		}
		synctest.Wait()
		spans := chats("a", 1, 500)
		waiting, broken := r.startExport("blue", spans...), r.startExport("blue", "not JSON")
		r.startPost("blue", notice(1, 0)).wantSoon(" 202 ")
		waiting.wantSilence()
		broken.wantSilence() // so the loop has not looked at it
		close(proceed)
		waiting.wantSoon(" 200 ")
		broken.wantSoon(" 400 ", `"code":3`)
	})
}

// Covers R2362.
func TestALargeExportCountsAsInputUntilItIsStored(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		input, release := r.worker.Budget(), log.Hold()
		w := r.startExport("blue", relaytest.ChatSpan("a", 1)+strings.Repeat(" ", 10<<20))
		w.wantSilence()
		if held, _ := r.Exports.Held(); held>>20 != 8 || input.UsedBytes()>>20 != 2 {
			t.Errorf("%d bytes count as an export, and %d as input", held, input.UsedBytes())
		}
		w.Reset()
		release()
		r.settle()
		r.wantTokens("blue", "a", 1)
		if n := input.UsedBytes(); n != 0 {
			t.Errorf("%d bytes are still held", n)
		}
	})
}
