package listing_test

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
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// watchPingEvery is the time between two heartbeats of a watch (R1129).
const watchPingEvery = 14 * time.Second

const watchFrame = `{"type":"watch","id":"w"}`

func watchSocket(r *aeptest.Rig, name string) *aeptest.CursorClient {
	c := &aeptest.CursorClient{Wire: r.JoinAs(name), IsSocket: true}
	c.Say(watchFrame)
	r.Settle()
	return c
}

func watchStream(r *aeptest.Rig, name, query string) *aeptest.Wire {
	w := r.Dial()
	w.Send("GET /sessions?watch=1&access_token=t-" + name + query + " HTTP/1.1\r\nHost: x\r\n\r\n")
	r.Settle()
	return w
}

// changeRows gives each of n sessions a new run, and lets a tick pass.
func changeRows(r *aeptest.Rig, n int, seq uint64) {
	var events []string
	for i := range n {
		events = append(events, relaytest.Event{Session: fmt.Sprint("w", i), Seq: seq, Type: "run.started", Run: fmt.Sprintf("%0200d", seq)}.JSON())
	}
	r.StartPost("blue", events...).WantSoon(" 202 ")
}

// countTypes reads c's new frames.
func countTypes(c *aeptest.CursorClient) map[string]int {
	c.Rig.Settle()
	counts := map[string]int{}
	for _, it := range c.Items() {
		counts[it.Type]++
	}
	return counts
}

// Covers R1121. The window ends with rows whenever a reader takes its place.
func TestRowsAreInvisibleToReadersOfEvents(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		viewer, plain := watchSocket(r, "blue"), r.CursorSocket("blue", `"filter":{}`)
		first := r.PublishAs("blue", "a0")
		r.Settle()
		readers := []*aeptest.CursorClient{r.CursorStream("blue", "cursor="+first), r.CursorSocket("blue", `"cursor":"`+first+`"`)}
		r.PublishAs("blue", "b0 c0")
		r.Pass(aeptest.PingEvery)
		if got := countTypes(viewer)["row"]; got != 3 {
			t.Fatalf("the viewer has %d rows, want 3", got)
		}
		for _, c := range readers {
			c.Want("live", "b0 c0")
		}
		r.PublishAs("blue", "d0")
		for _, c := range readers {
			r.CursorStream("blue", "cursor="+c.Cursor).Want("resumed after a heartbeat", "d0")
		}
		r.CursorStream("blue", "cursor="+first).Want("resumed before the rows", "b0 c0 d0")
		for _, c := range append(readers, plain) {
			if bytes.Contains(c.Received(), []byte(`"row`)) {
				t.Errorf("a reader of events got %q", c.Received())
			}
		}
		if n := r.Surface.Counters().PagesRead; n != 0 {
			t.Errorf("%d pages of the history were read, although the window has all events", n)
		}
	})
}

// Covers R1126 and R1127.
func TestStalledViewerGetsANewSnapshotAndAllItsEvents(t *testing.T) {
	t.Parallel()
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		var viewers []*aeptest.CursorClient
		for _, members := range []string{``, `,"cursor":"now"`} {
			c := watchSocket(r, "blue")
			c.Say(`{"type":"subscribe","id":"q","filter":{"session":"a"}` + members + `}`)
			countTypes(c)
			c.Stall()
			viewers = append(viewers, c)
		}
		const sessions = 600
		for seq := range uint64(7) {
			changeRows(r, sessions, seq)
			r.PublishAs("blue", fmt.Sprint("a", seq))
		}
		for _, c := range viewers {
			c.Room(simloop.Unlimited)
			got := countTypes(c)
			if got["snapshot"] != 1 || got["snapshot.end"] != 1 || got["row"] > 2*sessions+2 || got["progress.status"] != 7 || got["shed"] > 0 {
				t.Errorf("the viewer got %v", got)
			}
		}
		changeRows(r, 1, 7)
		for _, c := range viewers {
			if got := countTypes(c); got["row"] != 1 {
				t.Errorf("after the snapshot, the viewer got %v", got)
			}
		}
	})
}

// Covers R1127 and R833.
func TestOvertakenCursorReaderFallsBackBesideAWatch(t *testing.T) {
	t.Parallel()
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.PublishAs("blue", "a0")
		c := watchSocket(r, "blue")
		c.Stall()
		c.Say(`{"type":"subscribe","id":"q","cursor":"start"}`)
		r.PublishAs("blue", "a1")
		r.TurnWindow()
		r.PublishAs("blue", "b0")
		c.Room(simloop.Unlimited)
		c.Want("after the stall", "a0 a1 b0")
		r.PublishAs("blue", "c0")
		if got := countTypes(c); got["row"] != 1 {
			t.Errorf("after the stall, the viewer got %v", got)
		}
	})
}

// Covers R1120, R1125 and R1129.
func TestWatchesAreCountedPingedAndRevoked(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.PublishAs("blue", "a0")
		socket, stream := watchSocket(r, "blue"), watchStream(r, "blue", "&compress=1")
		r.PublishAs("blue", "b0")
		if c := r.Surface.Counters(); c.Watches != 2 || c.Snapshots != 2 {
			t.Errorf("%d watches and %d snapshots, want 2 of each", c.Watches, c.Snapshots)
		}
		r.Pass(2 * watchPingEvery)
		if _, err := r.Config.Auth.Load([]string{"t-plain"}, new(auth.Access)); err != nil {
			t.Fatal(err)
		}
		r.Worker.EndRevoked()
		r.Run()
		frames := socket.Frames()
		if text := strings.Join(frames, "\n"); strings.Count(text, `{"type":"ping"`) != 2 || !slices.Contains(frames, "close 1008 token-revoked") {
			t.Errorf("the socket got %s", text)
		}
		aeptest.WantInOrder(t, aeptest.GunzipResponse(t, bufio.NewReader(bytes.NewReader(stream.Received()))), `data: {"type":"snapshot"`, `"session":"a"`,
			`data: {"type":"snapshot.end"}`, `"session":"b"`, `data: {"type":"ping"`, `data: {"type":"ping"`, ": token-revoked")
		socket.Reset()
		if r.Settle(); r.Surface.Counters().Watches != 0 || r.Hub.Summaries.IsWatched() {
			t.Error("ingest still notes changes")
		}
	})
}

// Covers R1848.
func TestRowsStayCloseToTheLoops(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, _ *aeptest.Rig, _ *historytest.Memory) {
		r := aeptest.NewRightsRig(t)
		r.Hub.StoredFleet("red")
		blue, viewer := r.Hub.StoredFleet("blue"), watchSocket(r, "blue")
		for i := range 500 {
			r.Store.Ingest(blue, blue.Key.Entry(aeptest.Parsed(t, aeptest.StartOf("a", fmt.Sprint(i)))))
		}
		before := r.Hub.Events.Next()
		time.Sleep(2 * time.Second) // a tick passes, and no loop runs
		if n := r.Hub.Events.Next() - before; n == 0 || n > 128 {
			t.Errorf("%d rows wait for the loop", n)
		}
		rows := 0
		for range 10 {
			rows += countTypes(viewer)["row"]
			time.Sleep(time.Second)
		}
		if rows != 500 {
			t.Errorf("the viewer got %d rows", rows)
		}
	})
}

// Covers R2865.
func TestSnapshotNamesTheGrant(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		aeptest.WantInOrder(t, watchStream(r, "wall", "").Text(), `"type":"snapshot"`, `"name":"wall"`)
	})
}

// Covers R2504.
func TestSnapshotsAndListsStateTheReadersCeiling(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	for query, level := range map[string]string{
		"": "full", "&capture=none": "none", "&capture=metadata": "metadata", "&capture=redacted": "redacted", "&capture=full": "full",
	} {
		r.Get("/sessions?limit=1"+query, `"ceiling":"`+level+`"`)
		aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
			aeptest.WantInOrder(t, watchStream(r, "blue", query).Text(), `"type":"snapshot"`, `"ceiling":"`+level+`"`)
		})
	}
}

// Covers R1715.
func TestAWatchLearnsOfTheSetting(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.LoadPeople(false)
		watch := watchSocket(r, "lead")
		if got := watch.Answers(); strings.Contains(got, "answers_for") {
			t.Errorf("without owners: %s", got)
		}
		r.LoadPeople(true)
		r.Pass(watchPingEvery)
		r.Settle()
		aeptest.WantInOrder(t, watch.Answers(), `"answers_for":["lead","ann"]`)
	})
}
