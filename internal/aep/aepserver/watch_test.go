package aepserver

import (
	"bufio"
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// watchPingEvery is the time between two heartbeats of a watch (R1129).
const watchPingEvery = 14 * time.Second

const watchFrame = `{"type":"watch","id":"w"}`

func (r *rig) watchSocket(name string) *cursorClient {
	c := &cursorClient{wire: r.joinAs(name), isSocket: true}
	c.say(watchFrame)
	r.settle()
	return c
}

func (r *rig) watchStream(name, query string) *wire {
	w := r.dial()
	w.send("GET /sessions?watch=1&access_token=t-" + name + query + " HTTP/1.1\r\nHost: x\r\n\r\n")
	r.settle()
	return w
}

// changeRows gives each of n sessions a new run, and lets a tick pass.
func (r *rig) changeRows(n int, seq uint64) {
	var events []string
	for i := range n {
		events = append(events, relaytest.Event{Session: fmt.Sprint("w", i), Seq: seq, Type: "run.started", Run: fmt.Sprintf("%0200d", seq)}.JSON())
	}
	r.startPost("blue", events...).wantSoon(" 202 ")
}

// countTypes reads c's new frames.
func (c *cursorClient) countTypes() map[string]int {
	c.r.settle()
	counts := map[string]int{}
	for _, it := range c.items() {
		counts[it.Type]++
	}
	return counts
}

// Covers R1121. The window ends with rows whenever a reader takes its place.
func TestRowsAreInvisibleToReadersOfEvents(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		viewer, plain := r.watchSocket("blue"), r.cursorSocket("blue", `"filter":{}`)
		first := r.store("blue", "a0")
		r.settle()
		readers := []*cursorClient{r.cursorStream("blue", "cursor="+first), r.cursorSocket("blue", `"cursor":"`+first+`"`)}
		r.store("blue", "b0 c0")
		r.pass(pingEvery)
		if got := viewer.countTypes()["row"]; got != 3 {
			t.Fatalf("the viewer has %d rows, want 3", got)
		}
		for _, c := range readers {
			c.want("live", "b0 c0")
		}
		r.store("blue", "d0")
		for _, c := range readers {
			r.cursorStream("blue", "cursor="+c.cursor).want("resumed after a heartbeat", "d0")
		}
		r.cursorStream("blue", "cursor="+first).want("resumed before the rows", "b0 c0 d0")
		for _, c := range append(readers, plain) {
			if bytes.Contains(c.Received(), []byte(`"row`)) {
				t.Errorf("a reader of events got %q", c.Received())
			}
		}
		if n := r.surface.Counters().PagesRead; n != 0 {
			t.Errorf("%d pages of the history were read, although the window has all events", n)
		}
	})
}

// Covers R1126 and R1127.
func TestStalledViewerGetsANewSnapshotAndAllItsEvents(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		var viewers []*cursorClient
		for _, members := range []string{``, `,"cursor":"now"`} {
			c := r.watchSocket("blue")
			c.say(`{"type":"subscribe","id":"q","filter":{"session":"a"}` + members + `}`)
			c.countTypes()
			c.Stall()
			viewers = append(viewers, c)
		}
		const sessions = 600
		for seq := range uint64(7) {
			r.changeRows(sessions, seq)
			r.store("blue", fmt.Sprint("a", seq))
		}
		for _, c := range viewers {
			c.Room(simloop.Unlimited)
			got := c.countTypes()
			if got["snapshot"] != 1 || got["snapshot.end"] != 1 || got["row"] > 2*sessions+2 || got["progress.status"] != 7 || got["shed"] > 0 {
				t.Errorf("the viewer got %v", got)
			}
		}
		r.changeRows(1, 7)
		for _, c := range viewers {
			if got := c.countTypes(); got["row"] != 1 {
				t.Errorf("after the snapshot, the viewer got %v", got)
			}
		}
	})
}

// Covers R1127 and R833.
func TestOvertakenCursorReaderFallsBackBesideAWatch(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.store("blue", "a0")
		c := r.watchSocket("blue")
		c.Stall()
		c.say(`{"type":"subscribe","id":"q","cursor":"start"}`)
		r.store("blue", "a1")
		r.turnWindow()
		r.store("blue", "b0")
		c.Room(simloop.Unlimited)
		c.want("after the stall", "a0 a1 b0")
		r.store("blue", "c0")
		if got := c.countTypes(); got["row"] != 1 {
			t.Errorf("after the stall, the viewer got %v", got)
		}
	})
}

// Covers R1120, R1125 and R1129.
func TestWatchesAreCountedPingedAndRevoked(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.store("blue", "a0")
		socket, stream := r.watchSocket("blue"), r.watchStream("blue", "&compress=1")
		r.store("blue", "b0")
		if c := r.surface.Counters(); c.Watches != 2 || c.Snapshots != 2 {
			t.Errorf("%d watches and %d snapshots, want 2 of each", c.Watches, c.Snapshots)
		}
		r.pass(2 * watchPingEvery)
		if _, err := r.Config.Auth.Load([]string{"t-plain"}, new(auth.Access)); err != nil {
			t.Fatal(err)
		}
		r.worker.EndRevoked()
		r.run()
		frames := socket.frames()
		if text := strings.Join(frames, "\n"); strings.Count(text, `{"type":"ping"`) != 2 || !slices.Contains(frames, "close 1008 token-revoked") {
			t.Errorf("the socket got %s", text)
		}
		wantInOrder(t, gunzipResponse(t, bufio.NewReader(bytes.NewReader(stream.Received()))), `data: {"type":"snapshot"`, `"session":"a"`,
			`data: {"type":"snapshot.end"}`, `"session":"b"`, `data: {"type":"ping"`, `data: {"type":"ping"`, ": token-revoked")
		socket.Reset()
		if r.settle(); r.surface.Counters().Watches != 0 || r.Hub.Summaries.IsWatched() {
			t.Error("ingest still notes changes")
		}
	})
}

// Covers R1848.
func TestRowsStayCloseToTheLoops(t *testing.T) {
	withHistory(t, func(t *testing.T, _ *rig, _ *historytest.Memory) {
		r := newRightsRig(t)
		r.Hub.StoredFleet("red")
		blue, viewer := r.Hub.StoredFleet("blue"), r.watchSocket("blue")
		for i := range 500 {
			r.Store.Ingest(blue, blue.Key.Entry(parsed(t, startOf("a", fmt.Sprint(i)))))
		}
		before := r.Hub.Events.Next()
		time.Sleep(2 * time.Second) // a tick passes, and no loop runs
		if n := r.Hub.Events.Next() - before; n == 0 || n > 128 {
			t.Errorf("%d rows wait for the loop", n)
		}
		rows := 0
		for range 10 {
			rows += viewer.countTypes()["row"]
			time.Sleep(time.Second)
		}
		if rows != 500 {
			t.Errorf("the viewer got %d rows", rows)
		}
	})
}

// Covers R2865.
func TestSnapshotNamesTheGrant(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		wantInOrder(t, r.watchStream("wall", "").text(), `"type":"snapshot"`, `"name":"wall"`)
	})
}

// Covers R2504.
func TestSnapshotsAndListsStateTheReadersCeiling(t *testing.T) {
	r := newQueryRig(t)
	for query, level := range map[string]string{
		"": "full", "&capture=none": "none", "&capture=metadata": "metadata", "&capture=redacted": "redacted", "&capture=full": "full",
	} {
		r.get("/sessions?limit=1"+query, `"ceiling":"`+level+`"`)
		withEitherStore(t, func(t *testing.T, r *rig) {
			wantInOrder(t, r.watchStream("blue", query).text(), `"type":"snapshot"`, `"ceiling":"`+level+`"`)
		})
	}
}
