package aepserver

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// item is a block or frame that a reader with a cursor gets.
type item struct {
	Type, ID, Reason, Cursor string
	text                     string // the whole item
}

func (it item) isEvent() bool { return strings.Contains(it.Type, ".") && it.ID != "" }

// cursorClient reads from a cursor, on an unchunked stream or a WebSocket.
type cursorClient struct {
	*wire
	isSocket bool
	cursor   string // the last one
}

func (r *rig) cursorStream(name, query string, headers ...string) *cursorClient {
	w := r.dial()
	w.send("GET /stream?access_token=t-" + name + "&" + query + " HTTP/1.0\r\nHost: x\r\n" + strings.Join(append(headers, ""), "\r\n") + "\r\n")
	r.settle()
	head, _, _ := strings.Cut(string(w.Received()), "\r\n\r\n")
	if w.read = len(head) + 4; !strings.Contains(head, " 200 ") {
		r.t.Fatalf("%s answered %q", query, w.Received())
	}
	return &cursorClient{wire: w}
}

func (r *rig) cursorSocket(name, members string) *cursorClient {
	w := r.joinAs(name)
	w.say(`{"type":"subscribe","id":"q",` + members + `}`)
	r.settle()
	return &cursorClient{wire: w, isSocket: true}
}

// items returns the whole items that have arrived since the last call.
func (c *cursorClient) items() (all []item) {
	add := func(text, id string) {
		it := item{text: text, Cursor: id}
		_ = json.Unmarshal([]byte(text), &it) // a ping has no members
		if all = append(all, it); it.Cursor != "" {
			c.cursor = it.Cursor
		}
	}
	if c.isSocket {
		for _, text := range c.frames() {
			add(text, "")
		}
		return all
	}
	for rest := string(c.Received()[c.read:]); ; {
		block, after, ok := strings.Cut(rest, "\n\n")
		if !ok {
			return all
		}
		fields := map[string]string{}
		for line := range strings.SplitSeq(block, "\n") {
			name, value, _ := strings.Cut(line, ": ")
			fields[name] = value
		}
		if name := fields["event"]; name != "" && name != "gap" {
			c.r.t.Errorf("R834: a named event: %q", block)
		}
		add(fields["data"], fields["id"])
		rest, c.read = after, c.read+len(block)+2
	}
}

// want compares the new events, by id, and the gaps, by reason in brackets.
func (c *cursorClient) want(what, want string) *cursorClient {
	c.r.t.Helper()
	c.r.settle()
	var got []string
	for _, it := range c.items() {
		if it.isEvent() {
			got = append(got, it.ID)
		} else if it.Type == "gap" {
			got = append(got, "["+it.Reason+"]")
		}
	}
	if strings.Join(got, " ") != want {
		c.r.t.Errorf("%s:\n got %.400q\nwant %.400q", what, got, want)
	}
	return c
}

// store posts events named as for publish, and returns the cursor of the 202.
func (r *rig) store(grant, names string) string {
	r.t.Helper()
	var events []string
	for name := range strings.FieldsSeq(names) {
		e := relaytest.Event{ID: name, Session: name[:1], Capture: "full", Data: `{"text":"secret"}`}
		_, _ = fmt.Sscan(name[1:], &e.Seq)
		events = append(events, e.JSON())
	}
	w := r.startPost(grant, events...)
	defer w.Reset()
	return regexp.MustCompile(`\r\nSluice-Cursor: (\S+)\r\n`).FindStringSubmatch(w.wantSoon(" 202 ", "Sluice-Cursor"))[1]
}

// turnWindow pushes everything out of the live window with events of another fleet.
func (r *rig) turnWindow() {
	entries, _ := r.Config.Events.Capacity()
	r.store("red", strings.Repeat("z0 ", entries+1))
}

// restart returns a new node in place of r.
func (r *rig) restart(t *testing.T, log history.Log) *rig {
	_ = r.journal.Close(t.Context())
	return newHistoryRig(t, history.Config{Log: log})
}

// withEitherStore runs a test with a history and without.
func withEitherStore(t *testing.T, test func(*testing.T, *rig)) {
	t.Run("history", func(t *testing.T) {
		withHistory(t, func(t *testing.T, r *rig, _ *historytest.Memory) { test(t, r) })
	})
	t.Run("memory", func(t *testing.T) {
		withHistory(t, func(t *testing.T, _ *rig, _ *historytest.Memory) { test(t, newRightsRig(t)) })
	})
}

// Covers R830, R831, R834, R835, R836 and R838.
func TestCursorNamesAPlaceForAllSessions(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		live := r.cursorStream("blue", "cursor=now").want("an empty log", "")
		opening := live.cursor
		first := r.store("blue", "a0 b0")
		if live.want("live", "a0 b0"); live.cursor != first {
			t.Errorf("the event has cursor %s, its 202 %s", live.cursor, first)
		}
		r.store("red", "r0")
		r.store("blue", "c0 a1")
		for _, source := range []string{"window", "past"} {
			r.cursorStream("blue", "cursor="+first).want(source, "c0 a1")
			r.cursorStream("blue", "cursor="+opening).want(source+", from the opening", "a0 b0 c0 a1")
			r.cursorStream("blue", "cursor=start&since=1s").want(source+", start", "a0 b0 c0 a1")
			r.cursorStream("blue", "cursor=start", "Last-Event-ID: "+first).want(source+", Last-Event-ID wins", "c0 a1")
			r.cursorStream("blue", "", "Last-Event-ID: "+first).want(source+", Last-Event-ID alone", "c0 a1")
			r.cursorStream("blue", `cursor=start&filter={"session":"a"}`).want(source+", filtered", "a0 a1")
			r.cursorStream("ann", "cursor=start").want(source+", under a grant's filter", "")
			r.cursorSocket("blue", `"cursor":"`+first+`"`).want(source+", on a socket", "c0 a1")
			for _, it := range r.cursorStream("blue", "cursor=start&capture=none").items() {
				if strings.Contains(it.text, "secret") {
					t.Errorf("%s: above the ceiling: %s", source, it.text)
				}
			}
			finite := r.cursorStream("blue", "live=0&cursor="+first).want(source+", live=0", "c0 a1")
			if !strings.HasSuffix(string(finite.Received()), ": replay-complete\n\n") {
				t.Errorf("%s: live=0 ends with %q", source, finite.Received())
			}
			r.cursorStream("blue", "cursor="+finite.cursor).want(source+", after live=0", "")
			r.turnWindow()
		}
		socket := r.cursorSocket("blue", `"cursor":"start"`).want("a socket", "a0 b0 c0 a1")
		last := r.store("blue", "b1")
		if socket.want("goes on live", "b1"); socket.cursor != last {
			t.Errorf("the socket is at %s, want %s", socket.cursor, last)
		}
	})
}

// Covers R831 and R832.
func TestCursorIsNeverRefused(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.store("blue", "a0")
		readers := []*cursorClient{
			r.cursorStream("blue", "cursor=nonsense"), r.cursorStream("blue", "since=tuesday"),
			r.cursorStream("blue", "cursor=start", "Last-Event-ID: a:0:0"), r.cursorSocket("blue", `"cursor":7`),
		}
		r.store("blue", "a1")
		for i, c := range readers {
			c.want(fmt.Sprint("reader ", i), "[unreadable] a1")
		}
		r.startStream("blue", "cursor=now&from=all", "").wantSoon(" 400 ", "from cannot be combined")
		wantInOrder(t, r.joinAs("blue").answers(`{"type":"subscribe","since":"1h","from":"all"}`), "invalid-filter")
	})
}

// Covers R831 and R836.
func TestSinceGoesByTheTimeOfStoring(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.store("blue", "a0")
		r.Store.Tick()
		time.Sleep(time.Hour)
		between := time.Now().UTC().Format(time.RFC3339)
		east := time.Now().In(time.FixedZone("", 2*60*60)).Format(time.RFC3339)
		r.store("blue", "a1")
		r.cursorStream("blue", "since="+between).want("a time", "a1")
		r.cursorStream("blue", "since="+east).want("R1554: a plus that is not escaped", "a1")
		r.cursorSocket("blue", `"since":"1999-01-01T00:00:00Z"`).want("before the log began", "a0 a1")
	})
	now := time.Unix(1e9, 0)
	if got, ok := parseSince("2d", now); !ok || now.Sub(got) != 48*time.Hour {
		t.Errorf("2d before %v is %v", now, got)
	}
}

// Covers R830: duplicates, live-only events and deletions.
func TestCursorReadersGetTheLogAsItWasLive(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, _ *historytest.Memory) {
		live := r.cursorStream("plain", "cursor=now")
		r.store("plain", "a0 b0")
		last := r.store("plain", "a0")
		presence := relaytest.AgentEvent()
		presence.ID = "here"
		r.startPost("plain", presence.JSON())
		if live.want("live", "a0 b0 a0 here"); live.cursor != last {
			t.Errorf("a live-only event moved the cursor from %s to %s", last, live.cursor)
		}
		r.cursorStream("plain", "cursor="+last).want("from the window", "")
		r.cursorStream("plain", "cursor=start").want("from the log", "a0 b0 a0")
		r.ask("DELETE /sessions?session=a", "Authorization: Bearer t-plain").wantSoon(" 200 ")
		r.store("plain", "a1")
		r.cursorStream("plain", "cursor=start").want("after a deletion", "b0 a1")
	})
}

// Covers R834 and R835.
func TestHeartbeatsMoveANarrowReader(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		readers := []*cursorClient{
			r.cursorStream("blue", `cursor=now&filter={"session":"x"}`),
			r.cursorSocket("blue", `"cursor":"now","filter":{"session":"x"}`),
		}
		last := r.store("blue", "a0")
		r.pass(pingEvery)
		for _, c := range readers {
			if c.want("nothing matches", ""); c.cursor != last {
				t.Errorf("socket %t is at %s, want %s", c.isSocket, c.cursor, last)
			}
		}
	})
}

// Covers R835.
func TestSocketHasOneCursor(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.store("blue", "a0")
		c := r.cursorSocket("blue", `"cursor":"now"`).want("now", "")
		wantInOrder(t, c.answers(`{"type":"subscribe","id":"2","cursor":"now"}`), "limit-exceeded")
		c.say(`{"type":"subscribe","id":"2","filter":{"session":"b"}}`)
		r.store("blue", "b0")
		c.want("beside a plain subscription", "b0 b0")
		c.say(`{"type":"subscribe","id":"q","cursor":"start"}`)
		c.want("replaced", "a0 b0")
		r.store("blue", "b1")
		c.want("both go on", "b1 b1")
	})
}

// Covers R830 and R833.
func TestOvertakenCursorReaderFallsBack(t *testing.T) {
	if testing.Short() {
		t.Skip("moves many megabytes")
	}
	withEitherStore(t, func(t *testing.T, r *rig) {
		readers := []*cursorClient{r.cursorStream("blue", "cursor=now"), r.cursorSocket("blue", `"cursor":"now"`)}
		var want []string
		for _, c := range readers {
			c.Stall()
		}
		for seq := range uint64(12) {
			e := relaytest.Padded("a", seq, "debug", 900<<10)
			e.ID = fmt.Sprint("a", seq)
			r.startPost("blue", e.JSON()).wantSoon(" 202 ")
			want = append(want, e.ID)
		}
		r.turnWindow()
		r.store("blue", "b0")
		for _, c := range readers {
			c.Room(simloop.Unlimited)
			c.want("after the stall", strings.Join(want, " ")+" b0")
		}
	})
}

// Covers R833.
func TestStalledReadersShareABoundOnPages(t *testing.T) {
	if testing.Short() {
		t.Skip("moves many megabytes")
	}
	withHistory(t, func(t *testing.T, r *rig, _ *historytest.Memory) {
		var events []string
		for seq := range 200 {
			events = append(events, notice(seq, 8<<10))
		}
		r.startPost("blue", events...).wantSoon(" 202 ")
		const readers = 100
		for range readers {
			w := r.dial()
			w.Room(1000)
			w.send("GET /stream?access_token=t-blue&cursor=start HTTP/1.0\r\nHost: x\r\n\r\n")
		}
		r.settle()
		if held := r.surface.Counters().PageBytes; held < storePagesBytes || held > storePagesBytes+2*storeMaxPageBytes+readers*2*storeMinPageBytes {
			t.Errorf("the pages have %d bytes", held)
		}
		late := r.cursorStream("blue", "cursor=start")
		for range 10 {
			r.settle()
		}
		if got := strings.Count(string(late.Received()), "data: "); got != len(events) {
			t.Errorf("a reader with small pages got %d events", got)
		}
		if r.finish(); r.surface.Counters().PageBytes != 0 {
			t.Errorf("%d bytes were not given back", r.surface.Counters().PageBytes)
		}
	})
}

// Covers R830 with R702 and R720.
func TestCursorReadersShareTheirBytes(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		first := r.store("blue", "a0")
		var streams []*wire
		for i := range 6 {
			w := r.dial()
			w.send(gzipStreamRequest("access_token=t-blue&cursor=" + []string{"now", "start", first}[i%3]))
			streams = append(streams, w)
		}
		r.settle()
		before := r.worker.Set().Stats().Compressed
		event := notice(0, 2000)
		r.startPost("blue", event)
		if groups, compressed := r.worker.Set().Groups(), r.worker.Set().Stats().Compressed-before; groups != 1 || compressed != 1 {
			t.Errorf("%d groups and %d compressions, want one of each", groups, compressed)
		}
		r.worker.Shutdown()
		r.settle()
		for _, w := range streams {
			wantInOrder(t, gunzipResponse(t, bufio.NewReader(bytes.NewReader(w.Received()))), "data: "+event+"\nid: "+r.Store.Head().String())
		}
	})
}

// Covers R832 and R839.
func TestGapsOfAHistory(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		var at []string
		for _, name := range []string{"a0", "a1", "a2", "a3", "a4", "a5"} {
			at = append(at, r.store("blue", name))
		}
		log.TrimTo(2)
		log.Damage(4)
		log.SetBack(5)
		r = r.restart(t, log)
		r.store("blue", "b0")
		r.cursorStream("blue", "cursor="+at[0]).want("trimmed", "[trimmed] a2 [damaged] a4 b0")
		r.cursorStream("blue", "cursor="+at[1]).want("only its own batch is trimmed", "a2 [damaged] a4 b0")
		r.cursorStream("blue", "cursor=start").want("start", "a2 [damaged] a4 b0")
		r.cursorStream("blue", "cursor="+at[2]+`&filter={"session":"b"}`).want("by the index", "[damaged] b0")
		r.cursorSocket("blue", `"cursor":"`+at[5]+`"`).want("restored away", "[restored] b0")
		for i, want := range []string{"expired", "expired", "held", "lost", "held", "lost"} {
			r.ask("GET /cursor?cursor="+at[i], "Authorization: Bearer t-writer").wantSoon(" 200 ", `{"state":"`+want+`"}`)
		}
		r.ask("GET /cursor?cursor=now", "Authorization: Bearer t-writer").wantSoon(" 400 ")
		r.ask("GET /cursor?cursor=" + at[0]).wantSoon(" 401 ")

		reader := r.cursorStream("blue", "cursor=now").want("now", "")
		id, parts := history.Loss()
		if _, err := log.Append(t.Context(), id, parts); err != nil {
			t.Fatal(err)
		}
		r.store("blue", "b1")
		reader.want("a loss while it is live ends its stream", "")
		r.cursorStream("blue", "cursor="+reader.cursor).want("and is reported", "[restored] b1")
	})
}

// Covers R836 and R839.
func TestGapsWithoutAHistory(t *testing.T) {
	withHistory(t, func(t *testing.T, other *rig, _ *historytest.Memory) {
		r := newRightsRig(t)
		first := r.store("plain", "a0")
		r.ask("GET /cursor?cursor="+first, "Authorization: Bearer t-writer").wantSoon(`"held"`)
		r.store("plain", "b0 c0 d0 e0 f0 g0 h0 i0 j0 k0 l0") // evicts a and b
		r.cursorStream("plain", "cursor="+first).want("from the window", "b0 c0 d0 e0 f0 g0 h0 i0 j0 k0 l0")
		r.turnWindow()
		r.cursorStream("plain", "cursor="+first).want("from the buffers", "[trimmed] c0 d0 e0 f0 g0 h0 i0 j0 k0 l0 z0")
		r.ask("GET /cursor?cursor="+first, "Authorization: Bearer t-writer").wantSoon(`"expired"`)

		foreign := other.store("blue", "x0")
		r.store("blue", "y0")
		r.cursorStream("blue", "cursor="+foreign).want("of another log", "[restored] y0")
		r.ask("GET /cursor?cursor="+foreign, "Authorization: Bearer t-writer").wantSoon(`"lost"`)
	})
}

// Covers R838.
func TestPongHasACursorOnRequest(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		const hello = `{"type":"hello","versions":["0.1"],"role":"emitter","capabilities":{"experimental":{"cursor":true}}}`
		asks := &cursorClient{wire: r.socketWith("t-writer", hello), isSocket: true}
		asks.say(relaytest.Event{Session: "a"}.JSON(), `{"type":"ping"}`)
		asks.want("an emitter", "")
		r.store("blue", "b0")
		r.cursorStream("blue", "cursor="+asks.cursor).want("after the pong's cursor", "b0")
		if got := r.joinAs("blue").answers(`{"type":"ping"}`); strings.Contains(got, "cursor") {
			t.Errorf("without asking: %s", got)
		}
	})
}
