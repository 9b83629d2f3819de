package contract

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// TestRepeatedEventIsLiveAgainButReplayedOnce: live delivery is once per ingest,
// replay once per event.
// Covers R190.
func TestRepeatedEventIsLiveAgainButReplayedOnce(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	s, w := f.Stream(t, "", relaytest.StreamOptions{}), f.Socket(t, "")
	w.Subscribe(`{"type":"subscribe","id":"a"}`)
	e := relaytest.Event{Session: "s"}.JSON()
	emitter := f.Socket(t, "")
	f.Post(t, e, e)
	f.Post(t, e)
	emitter.Say(e, e)
	for i := range 5 {
		if got := s.Event().Data; got != e {
			t.Errorf("SSE %d: %s", i, got)
		}
		if got := w.Text(); got != e {
			t.Errorf("WebSocket %d: %s", i, got)
		}
	}
	fixture.WantTexts(t, "replay", f.Held(t), []string{e})
	fixture.WantTexts(t, "no sixth copy", w.Barrier(), nil)
}

// TestTwoSubscriptions: one copy for each that matches, all in ingest order
// (R191, R193).
func TestTwoSubscriptions(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	w := f.Socket(t, "")
	w.Subscribe(`{"type":"subscribe","id":"tools","filter":{"type":"tool.*"},"capture":"metadata"}`)
	w.Subscribe(`{"type":"subscribe","id":"s","filter":{"session":"s"}}`)
	var want, batch []string
	for i := range 300 {
		e := relaytest.Event{Session: []string{"s", "t"}[i/2%2], Type: []string{"tool.completed", "run.started"}[i%2], Seq: uint64(i), Capture: "full"}
		e.ID, e.Data = fmt.Sprint("e", i), `{"status":"success"}`
		text := e.JSON()
		if i%2 == 0 {
			low := e
			low.Capture = "metadata"
			want = append(want, low.JSON())
		}
		if e.Session == "s" {
			want = append(want, text)
		}
		batch = append(batch, text)
		if len(batch) == 7 || i == 299 {
			f.Post(t, batch...)
			batch = nil
		}
	}
	got := w.Barrier()
	if len(got) != len(want) {
		t.Fatalf("%d copies, want %d", len(got), len(want))
	}
	for i := range want {
		if !sameJSON(t, got[i], want[i]) {
			t.Fatalf("copy %d: got %s, want %s", i, got[i], want[i])
		}
	}
}

// TestReplyFollowsEarlierEvents: a reply follows what was ingested before its request.
// Covers R329.
func TestReplyFollowsEarlierEvents(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	w := f.Socket(t, "")
	for i := range 200 {
		w.Subscribe(`{"type":"subscribe","id":"a"}`)
		e := relaytest.Event{Session: "s", Seq: uint64(i)}.JSON()
		f.Post(t, e)
		switch i % 3 {
		case 0: // unsubscribe loses nothing acknowledged before it, and ends it
			w.Say(`{"type":"unsubscribe","id":"a"}`)
			if got := w.Text(); got != e {
				t.Fatalf("R329: got %s before the event acknowledged before", got)
			}
			w.Frame("unsubscribed")
			f.Post(t, relaytest.Event{Session: "s", Seq: uint64(i)}.JSON())
		case 1: // so does a replacement
			w.Say(`{"type":"subscribe","id":"a","filter":{"session":"none"}}`)
			if got := w.Text(); got != e {
				t.Fatalf("R329: got %s before the event acknowledged before", got)
			}
			w.Frame("subscribed")
			f.Post(t, relaytest.Event{Session: "s", Seq: uint64(i)}.JSON())
		default:
			if got := w.Barrier(); len(got) != 1 || got[0] != e {
				t.Fatalf("R329: before the pong: %q", got)
			}
		}
		if i%3 < 2 {
			if got := w.Barrier(); len(got) != 0 {
				t.Fatalf("R324, R326: after the end of a subscription: %q", got)
			}
		}
	}
}

// published is the state of a session, or of many, that is being written.
type published struct {
	count atomic.Int64
	total int
}

// await waits until n events have been handed to the relay.
func (p *published) await(t *testing.T, n int) {
	t.Helper()
	poll.Check(t, "publishing", func() bool { return p.count.Load() >= int64(n) })
}

// write publishes total events, by HTTP in small batches and by two WebSocket
// emitters at once. name and number give the session and sequence of event i.
func (p *published) write(t *testing.T, f *fixture.Relay, name func(int) string) {
	var next atomic.Int64
	text := func(i int) string {
		return relaytest.Event{Session: name(i), Seq: uint64(i), ID: fmt.Sprint("e", i), Severity: "notice"}.JSON()
	}
	var wg sync.WaitGroup
	publish := func(batch int, send func([]string) error) {
		defer wg.Done()
		for {
			to := int(next.Add(int64(batch)))
			var texts []string
			for i := to - batch; i < min(to, p.total); i++ {
				texts = append(texts, text(i))
			}
			if len(texts) == 0 {
				return
			}
			if err := send(texts); err != nil {
				t.Errorf("publish: %v", err)
				return
			}
			p.count.Add(int64(len(texts)))
		}
	}
	wg.Add(3)
	go publish(5, func(texts []string) error {
		r, err := relaytest.Do(f.Addr, "POST", f.PostRequest(fixture.NDJSON, relaytest.NDJSON(texts...)), poll.Patience)
		if err == nil && r.Status != 202 {
			err = fmt.Errorf("status %d", r.Status)
		}
		return err
	})
	for range 2 {
		w := f.Socket(t, "")
		go publish(1, func(texts []string) error {
			time.Sleep(50 * time.Microsecond) // pacing: leave joiners time to join
			return w.SendText(texts[0])
		})
	}
	wg.Wait()
}

// collect reads total events as sequence numbers.
func collect(total int, next func() (string, error)) ([]int, error) {
	var got []int
	for len(got) < total {
		text, err := next()
		if err != nil {
			return got, err
		}
		e, err := relaytest.ParseEnvelope(text)
		if err != nil || e.Session == "" || e.Type != "progress.status" {
			return got, fmt.Errorf("after %d events: %.200s", len(got), text)
		}
		got = append(got, int(e.SeqNumber()))
	}
	return got, nil
}

// joinOver opens a consumer of query or subscribe frame and returns how to read it.
func joinOver(t *testing.T, f *fixture.Relay, binding, query, frame string) func() (string, error) {
	if binding == "SSE" {
		s := f.Stream(t, query, relaytest.StreamOptions{})
		return func() (string, error) {
			for {
				b, err := s.Next(poll.Patience)
				if err != nil || b.IsEvent() {
					return b.Data, err
				}
				if b.Raw != ": ping" && !b.IsFromWarning() {
					return "", fmt.Errorf("block %q", b.Raw)
				}
			}
		}
	}
	w := f.Socket(t, "")
	w.Subscribe(frame)
	return func() (string, error) {
		for {
			m, err := w.Next(poll.Patience)
			if err != nil || m.Opcode == relaytest.OpText && !fixture.IsFrame(string(m.Data), "ping") {
				return string(m.Data), err
			}
		}
	}
}

// TestJoinRace: twelve consumers join while one session is written; each
// sees every position exactly once, replay first and then in ingest order.
// Covers R192 and R193.
func TestJoinRace(t *testing.T) {
	t.Parallel()
	joinRace(t, 3000, 12, func(int) string { return "s" }, query("from", `[{"session":"s"}]`),
		`{"type":"subscribe","id":"q","from":[{"session":"s","seq":-1}]}`)
}

// TestJoinRaceAll is the same with from=all over many sessions.
// Covers R192.
func TestJoinRaceAll(t *testing.T) {
	t.Parallel()
	joinRace(t, 3000, 12, func(i int) string { return fmt.Sprint("s", i%37) }, "from=all",
		`{"type":"subscribe","id":"q","from":"all"}`)
}

func joinRace(t *testing.T, total, consumers int, name func(int) string, query, frame string) {
	f := fixture.Start(t, map[string]string{"AEP_BUFFER": "100000"})
	witness := joinOver(t, f, "WebSocket", "", `{"type":"subscribe","id":"w"}`)
	p := &published{total: total}
	results := make([][]int, consumers)
	var wg sync.WaitGroup
	for c := range consumers {
		wg.Add(1)
		at := rand.IntN(total)
		go func() {
			defer wg.Done()
			p.await(t, at)
			binding := []string{"SSE", "WebSocket"}[c%2]
			got, err := collect(total, joinOver(t, f, binding, query, frame))
			if err != nil {
				t.Errorf("consumer %d (%s, joined at about %d of %d): %d events, then %v", c, binding, at, total, len(got), err)
				return
			}
			results[c] = got
		}()
	}
	p.write(t, f, name)
	order, err := collect(total, witness)
	if err != nil {
		t.Errorf("witness: %d events, then %v", len(order), err)
	}
	wg.Wait()
	if t.Failed() {
		return
	}
	for c, got := range results {
		if err := joined(got, order, name); err != nil {
			t.Errorf("consumer %d: %v", c, err)
		}
	}
}

// joined checks one consumer's events against ingest order: what it replayed is
// a prefix of the ingest order, session by session and ascending; the rest is
// that order itself (R192, R193).
func joined(got, order []int, name func(int) string) error {
	h := len(got)
	for h > 0 && got[h-1] == order[h-1] {
		h--
	}
	replayed, ingested := slices.Clone(got[:h]), slices.Clone(order[:h])
	slices.Sort(replayed)
	slices.Sort(ingested)
	if !slices.Equal(replayed, ingested) {
		return fmt.Errorf("hole or repeat: the first %d delivered are not the first %d ingested", h, h)
	}
	done := map[string]bool{}
	for i := 1; i < h; i++ {
		before, now := name(got[i-1]), name(got[i])
		switch {
		case before == now && got[i-1] >= got[i]:
			return fmt.Errorf("replay of %s: %d before %d", now, got[i-1], got[i])
		case before != now && done[now]:
			return fmt.Errorf("replay comes back to %s at %d", now, i)
		case before != now:
			done[before] = true
		}
	}
	return nil
}

// TestFirstLiveEvent: what is ingested after the opening block of a stream,
// or after "subscribed", is delivered, whoever else is there and leaves.
// Covers R192 and R78.
func TestFirstLiveEvent(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, query, frame string }{
		{"no filter", "", `{"type":"subscribe","id":"q"}`},
		{"a filter", query("filter", `{"session":"s"}`), `{"type":"subscribe","id":"q","filter":{"session":"s"}}`},
		{"replay first", query("from", `[{"session":"t"}]`), `{"type":"subscribe","id":"q","from":[{"session":"t"}]}`},
	} {
		f := fixture.Start(t, nil)
		w := f.Socket(t, "")
		for i := range slow.Size(100, 1000) {
			w.Subscribe(c.frame)
			s := f.Stream(t, c.query, relaytest.StreamOptions{})
			e := relaytest.Event{Session: "s", Seq: uint64(i)}.JSON()
			f.Post(t, e)
			if b := s.Block(); b.Data != e {
				t.Fatalf("%s, round %d: stream got %q", c.name, i, b.Raw)
			}
			if got := w.Text(); got != e {
				t.Fatalf("%s, round %d: socket got %s", c.name, i, got)
			}
			_ = s.Close()
		}
	}
}
