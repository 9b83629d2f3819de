package contract

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// awaitOutdated skips frames up to a snapshot with that reason.
func (v watcher) awaitOutdated(reason string) {
	v.t.Helper()
	for {
		if m := v.next(); m.Type == "snapshot" && m.Outdated == reason {
			return
		}
	}
}

// Covers R1630 and R1631.
func TestWatchersAreToldWhileTheDatabaseIsLocked(t *testing.T) {
	t.Parallel()
	const reason = "the relay cannot store events"
	env := historyEnv(t)
	r := fixture.Run(t, fixture.Config(t, env))
	watchers := []watcher{watchStream(t, r.Relay, "", relaytest.StreamOptions{}), watchSocket(r.Socket(t, ""), "")}
	for _, v := range watchers {
		v.awaitOutdated("")
	}
	unlock := testrelay.LockDatabase(t, filepath.Join(env["SLUICE_DATA"], historystore.FileName))
	r.Socket(t, "").Say(runStarts("s", 0))

	watchers[0].awaitOutdated(reason)
	watchers[1].awaitOutdated(reason)
	late := watchStream(t, r.Relay, "", relaytest.StreamOptions{})
	if got := late.snapshot().Outdated; got != reason {
		t.Errorf("a new watch has the reason %q", got)
	}
	for _, path := range []string{"/sessions", "/sessions?since=1h"} {
		fixture.Submatch(t, `,"outdated":"(`+reason+`)"}$`, string(r.Get(t, path).Body))
	}

	unlock()
	for _, v := range append(watchers, late) {
		v.awaitOutdated("")
	}
	if page := string(r.Get(t, "/sessions").Body); strings.Contains(page, "outdated") {
		t.Errorf("after the outage: %s", page)
	}
}

// Covers R807, R1630, R1631 and R1632.
func TestUnreadyClusterNodeSendsWatchesAndCursorsAway(t *testing.T) {
	t.Parallel()
	const watch, resume = `{"type":"watch"}`, `{"type":"subscribe","id":"c","cursor":"now"}`
	nats := natstest.Start(t, 1)
	r := fixture.Start(t, clusterEnv(nats))
	rows, err := relaytest.OpenStream(r.Addr, "/sessions?watch=1", relaytest.StreamOptions{})
	fixture.NoError(t, err)
	defer rows.Close()
	cursorStream, plainStream := r.Stream(t, "cursor=now", relaytest.StreamOptions{}), r.Stream(t, "", relaytest.StreamOptions{})
	watching, cursorSocket, plainSocket := r.Socket(t, ""), r.Socket(t, ""), r.Socket(t, "")
	cursorSocket.Subscribe(resume)
	plainSocket.Subscribe(`{"type":"subscribe","id":"a"}`)
	v := watchSocket(watching, "")
	v.snapshot()
	sentAway := func(w *fixture.Socket) {
		t.Helper()
		text := w.Text()
		for !fixture.IsFrame(text, "closing") {
			text = w.Text()
		}
		fixture.Submatch(t, `"reason":"(unready)"`, text)
		w.Closes(1013)
	}

	nats.Servers[0].Kill()
	v.awaitOutdated("the relay has lost contact with its cluster")
	awaitPage(t, r, "/sessions", `"outdated":`)
	sentAway(watching)
	sentAway(cursorSocket)
	for _, next := range []func() relaytest.Block{cursorStream.Block, func() relaytest.Block {
		b, err := rows.Next(poll.Patience)
		fixture.NoError(t, err)
		return b
	}} {
		for !strings.Contains(string(next().Raw), ": unready") {
		}
	}
	cursorStream.Ended()
	for _, frame := range []string{watch, resume} {
		w := r.Socket(t, "")
		w.Say(frame)
		sentAway(w)
	}
	for _, path := range []string{"/sessions?watch=1", "/stream?cursor=now"} {
		if got := r.Get(t, path).Status; got != 503 {
			t.Errorf("%s: status %d, want 503", path, got)
		}
		fixture.Submatch(t, `^retry: (\d+)\n`, string(r.Get(t, path, "Accept: text/event-stream", "Cache-Control: no-cache").Body))
	}

	nats.Servers[0].Start()
	awaitPage(t, r, "/readyz", "ready\n")
	watchSocket(r.Socket(t, ""), "").awaitOutdated("")
	event := runStarts("s", 0)
	r.Post(t, event)
	fixture.WantTexts(t, "those who stayed", []string{plainStream.Event().Data, plainSocket.Text()}, []string{event, event})
}
