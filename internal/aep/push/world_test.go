package push

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/pushtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const team = `grant = [
  { name = "ann", token = "ann-token", may = ["observe", "control"] },
  { name = "bob", token = "bob-token", may = ["observe", "control"] },
  { name = "lead", token = "lead-token", may = ["observe", "control"], answers_for = ["*"] },
  { name = "blind", token = "blind-token", may = ["observe"], capture = "none" },
  { name = "narrow", token = "narrow-token", may = ["observe"], filter = { session = "mine" } },
  { name = "blue", token = "blue-token", may = ["observe"], fleet = "blue" },
  { name = "brief", token = "brief-token", may = ["observe"], expires = 2000-01-01T00:01:00Z },
]
[fleet.default]
owners = true
`

// world is a hub and a service on a fake clock. Requests reach the push service without a socket.
type world struct {
	*Service
	t       *testing.T
	remote  *pushtest.Service
	dir     string
	access  string
	log     relaytest.LogBuffer
	seq     uint64
	history []func()
}

func inWorld(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, remote: pushtest.New(t, "push.test"), dir: t.TempDir(), access: team}
		w.start()
		defer func() { w.Stop() }()
		test(w)
		if log := w.log.String(); strings.Contains(log, "secret-endpoint") {
			t.Errorf("the log has an endpoint: %s", log)
		}
	})
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// RoundTrip implements http.RoundTripper.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	w.remote.ServeHTTP(response, r)
	return response.Result(), r.Context().Err()
}

// start reads the history back, as a relay does.
func (w *world) start() {
	events := stream.NewLog(64, 1<<20)
	h := hub.New(&hub.Config{
		Auth: auth.New(), Log: slog.New(slog.NewTextHandler(&w.log, nil)), Events: events,
		Buffers: session.New(session.Config{EventsPerSession: 8, Sessions: 64}, events),
	})
	w.Service = New(h, Config{Hosts: []string{"push.test:443"}, DataDir: w.dir})
	w.transport = w
	w.reload(w.access)
	for _, insert := range w.history {
		insert()
	}
	w.Start()
}

func (w *world) restart() {
	w.Stop()
	w.start()
}

func (w *world) reload(text string) {
	w.t.Helper()
	w.access = text
	access, err := auth.ParseAccess(filepath.Join(w.dir, "access.toml"), []byte(text))
	w.check(err)
	_, err = w.hub.Auth.Load([]string{"plain-token"}, access)
	w.check(err)
}

func (w *world) grant(name string) *auth.Grant {
	w.t.Helper()
	g, err := w.hub.Auth.Authenticate([]byte("Bearer "+name+"-token"), "", time.Now())
	w.check(err)
	return g
}

func subscription(d *pushtest.Device) Subscription {
	return Subscription{Endpoint: d.Endpoint, P256DH: d.P256DH, Auth: d.Auth, Key: d.Key, Failed: true, Finished: true}
}

func (w *world) device(name string) *pushtest.Device { return w.deviceOf(w.grant(name)) }

func (w *world) deviceOf(g *auth.Grant) *pushtest.Device {
	w.t.Helper()
	d := w.remote.Subscribe()
	_, err := w.Register(g, subscription(d), "https://board.example.com")
	w.check(err)
	return d
}

// emit publishes to the default fleet, and returns the event as it can be sent again.
func (w *world) emit(e relaytest.Event) relaytest.Event { return w.emitIn(auth.DefaultFleet, e) }

func (w *world) emitIn(fleet string, e relaytest.Event) relaytest.Event {
	w.t.Helper()
	if e.Seq == 0 {
		w.seq++
		e.Seq = w.seq
	}
	if e.ID == "" {
		e.ID = fmt.Sprint("e", e.Seq)
	}
	e.Agent = "claude-code"
	ev, err := entry.ParseRecord(new(aep.Scanner), &history.Record{Text: []byte(e.JSON())})
	w.check(err)
	millis := time.Now().UnixMilli()
	insert := func() {
		f := w.hub.StoredFleet(fleet)
		w.hub.Insert(f, f.Key.Entry(ev), entry.DedupeKey(ev), millis, history.StampedHolder)
	}
	insert()
	w.history = append(w.history, insert)
	return e
}

func question(session string) relaytest.Event {
	return relaytest.Event{
		Type: "attention.requested", Session: session, Subject: "Bash", Capture: "full", Extra: fmt.Sprintf(`%q:"shop"`, aep.AttrProject),
		Data: `{"kind":"permission","prompt":"rm -rf build","respond_via":["control"]}`,
	}
}

func (w *world) close(q relaytest.Event) {
	w.emit(relaytest.Event{Type: "attention.timeout", Session: q.Session, Subject: q.ID, Extra: q.Extra})
}

// pass advances the fake clock.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// want checks the titles of a device's new messages.
func (w *world) want(d *pushtest.Device, titles ...string) []pushtest.Message {
	w.t.Helper()
	messages := d.Take()
	var got []string
	for _, m := range messages {
		got = append(got, m.Title)
	}
	if !slices.Equal(got, titles) {
		w.t.Fatalf("got %q, want %q\n%s", got, titles, w.log.String())
	}
	return messages
}

func (w *world) wantDevices(n int) {
	w.t.Helper()
	if got := w.Counters().Devices; got != n {
		w.t.Fatalf("there are %d devices, want %d\n%s", got, n, w.log.String())
	}
}

func (w *world) stored() string {
	w.t.Helper()
	text, err := os.ReadFile(w.file.path())
	w.check(err)
	return string(text)
}
