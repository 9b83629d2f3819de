package aepserver

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// publish posts events named by session letter and sequence, such as "a0 b7".
func (r *rig) publish(names string) {
	r.t.Helper()
	var events []string
	for name := range strings.FieldsSeq(names) {
		seq, err := strconv.ParseUint(name[1:], 10, 64)
		if err != nil {
			r.t.Fatal(err)
		}
		events = append(events, relaytest.Event{ID: name, Session: name[:1], Seq: seq}.JSON())
	}
	r.post(events...)
}

// turnLog pushes everything out of the log with copies of one event, z0.
func (r *rig) turnLog() {
	r.t.Helper()
	entries, _ := r.Config.Events.Capacity()
	r.publish(strings.Repeat("z0 ", entries+1))
}

// reconnect opens an unchunked stream with a Last-Event-ID and skips its head.
func (r *rig) reconnect(query, id string) *wire {
	w := r.dial()
	w.send("GET /stream?" + query + " HTTP/1.0\r\nHost: x\r\nLast-Event-ID: " + id + "\r\n\r\n")
	w.read = strings.Index(string(w.Received()), "\n\n") + 2
	return w
}

// outline summarises the new blocks of an unchunked stream: events as publish
// names them, other blocks in brackets. It leaves out the warning about from (R2402).
func (w *wire) outline() string {
	var all []string
	for _, block := range w.blocks(false) {
		block = strings.TrimSpace(block)
		if _, id, ok := strings.Cut(block, "\nid: "); ok {
			all = append(all, strings.Replace(id, ":0:", "", 1))
		} else if !strings.HasPrefix(block, ": warning from replays only") {
			all = append(all, "["+strings.TrimPrefix(block, ": ")+"]")
		}
	}
	return strings.Join(all, " ")
}

func (w *wire) wantOutline(what, want string) {
	w.r.t.Helper()
	if got := w.outline(); got != want {
		w.r.t.Errorf("%s:\n got %.400q\nwant %.400q", what, got, want)
	}
}

func TestR276ResumesAllSessions(t *testing.T) {
	for _, source := range []string{"log", "buffers"} {
		r := newRig(t, 64<<20)
		r.publish("a0 b0 a1 c1 b1 c0 a2")
		if source == "buffers" {
			r.turnLog()
		} else {
			r.publish("z0")
		}
		f := func(query, id, want string) {
			t.Helper()
			r.reconnect(query, id).wantOutline(source+" "+query+" after "+id, want)
		}
		f("", "a:0:1", "c1 b1 c0 a2 z0")
		f("", "c:0:0", "c1 a2 z0") // the named session also resumes by sequence
		f(`filter={"session":["b","a","b"]}`, "b:0:0", "a1 b1 a2")
		f("", "x:0:3", "[replay-exhausted x 0:4] a0 b0 a1 c1 b1 c0 a2 z0")
		f("", "a:0:9", "a0 b0 a1 c1 b1 c0 a2 z0")
		f("live=0", "a:0:1", "a2 [replay-complete]")
		f(`from=[{"session":"b","seq":0}]`, "a:0:1", "b1")

		w := r.reconnect("", "a:0:2")
		r.publish("b2")
		w.wantOutline(source+", then live", "z0 b2")
	}
}

func TestR276ReportsOtherSessionsGaps(t *testing.T) {
	r := newRig(t, 64<<20)
	r.publish("a0 b0 c0 d0 e0 f0 g0 h0 i0 j0 a1")
	r.turnLog() // the eleventh session evicts b
	r.reconnect("", "a:0:0").wantOutline("evicted after the id",
		"[replay-exhausted b 0:1] c0 d0 e0 f0 g0 h0 i0 j0 a1 z0")
	r.reconnect("", "j:0:0").wantOutline("evicted before the id", "a1 z0")
	r.reconnect(`filter={"session":"a"}`, "a:0:0").wantOutline("not selected", "a1")
}

func TestR276ReplayedIDIsNoPlaceInLog(t *testing.T) {
	for _, from := range []string{"from=all", `from=[{"session":"a"},{"session":"b"}]`} {
		r := newRig(t, 64<<20)
		r.publish("a0 b0 a1 b1")
		r.reconnect(from, "").Reset()
		r.reconnect(`filter={"session":["a","b"]}`, "a:0:1").wantOutline("another reader", "b1")
		r.reconnect("", "a:0:1").wantOutline("id of the replay", "a0 b0 a1 b1")
		r.reconnect("", "a:0:1").wantOutline("dropped again at once", "a0 b0 a1 b1")
		r.reconnect("", "b:0:1").wantOutline("a reader that looks the same", "a0 b0 a1 b1")
		r.pass(store.ReplayMemory)
		r.reconnect("", "a:0:1").wantOutline("id of the resumed stream", "b1")

		r.reconnect(from, "")
		r.publish("a2 b2")
		r.reconnect("", "a:0:2").wantOutline("live id after the replay", "b2")
	}
}

func TestR169UnknownSession(t *testing.T) {
	r := newRig(t, 64<<20)
	const from = `[{"session":"a","epoch":2,"seq":3},{"session":"b"}]`
	r.reconnect("from="+from, "").wantOutline("stream", "[replay-exhausted a 2:4]")
	w := r.socket()
	w.say(`{"type":"subscribe","id":"q","from":` + from + `}`)
	w.wantFrames("socket", subscribed, `{"type":"replay-exhausted","sub":"q","session":"a","earliest":{"epoch":2,"seq":4}}`)
}

func TestR274Notices(t *testing.T) {
	r := newRig(t, 64<<20)
	named := func(name, members string) string {
		return fmt.Sprintf("[event: %s\ndata: {\"type\":%[1]q,%s}]", name, members)
	}
	w := r.reconnect(`notices=1&from=[{"session":"a%5Cnid:x","seq":3}]`, "")
	w.wantOutline("start", named("open", `"boot":"boot"`)+" [replay-exhausted a%0Aid:x 0:4] "+
		named("replay-exhausted", `"session":"a\nid:x","earliest":{"epoch":0,"seq":4}`))
	w.Stall()
	r.post(notice(0, softBytes))
	r.publish("a0")
	r.pass(7 * time.Second)
	r.publish("a1")
	w.Room(64 << 20)
	r.run()
	if got, want := w.outline(), "s0 [shed 1] "+named("shed", `"count":1`)+" a0"; got != want {
		t.Errorf("after a stall: %q, want %q", got, want)
	}
}

// After a restart of the relay, an agent sends its last event again to claim its
// session. A page that had that event from the old relay has seen nothing here.
func TestR276ResentEventIsNoPlaceInLog(t *testing.T) {
	r := newRig(t, 64<<20)
	r.publish("b0")
	r.upgrade().say(helloText, relaytest.Event{ID: "a7", Session: "a", Seq: 7}.JSON())
	r.publish("b1 a8 b2")
	r.reconnect("", "a:0:7").wantOutline("the resent event", "b0 a7 b1 a8 b2")
	r.reconnect("", "a:0:8").wantOutline("a later event", "b2")
	r.reconnect(`filter={"session":"a"}`, "a:0:7").wantOutline("no other session to miss", "a8")
}
