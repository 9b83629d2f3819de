package contract

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/aepws"

	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// B51, B55, B62: what is acknowledged is in the file, and its number is kept
// over a restart. Nothing is made before it is needed, and other surfaces keep
// their routes.
func TestAEPWSRestart(t *testing.T) {
	data := filepath.Join(t.TempDir(), "made", "later")
	env := map[string]string{"SLUICE_SURFACES": "aep,aepws", "SLUICE_DATA": data}
	f := fixture.Start(t, env)
	if r := f.Get(t, "/healthz"); r.Status != http.StatusOK {
		t.Errorf("/healthz: %d", r.Status)
	}
	if r := f.Get(t, "/aep"); r.Status != http.StatusUpgradeRequired {
		t.Errorf("B4: /aep: %d", r.Status)
	}
	if r := f.Get(t, "/aep/x"); r.Status != http.StatusNotFound {
		t.Errorf("/aep/x: %d", r.Status)
	}
	w := f.AEPWSSocket(t, "s")
	if _, err := os.Stat(data); err == nil {
		t.Error("the data directory was made before anything was stored")
	}
	w.Say(fixture.AEPWSDomain("a", "e1"), fixture.AEPWSDomain("a", "e2"))
	for _, want := range []string{"e1:1", "e2:2"} {
		if e := w.Want("event.acknowledged"); e.Payload.Cursor != want {
			t.Errorf("B55: %+v, want %s", e, want)
		}
	}
	s, err := f.Server.Monitor().Snapshot(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	m := s.Metrics()
	if m.Find("sluice_aepws_events_total").Value != 2 || m.Find("sluice_aepws_sessions").Value != 1 ||
		m.Find("sluice_aepws_sessions_total").Reasons["opened"] != 1 || m.Find("sluice_aepws_kept_events").Value != 2 {
		t.Errorf("metrics %+v", m)
	}
	if err := f.Shutdown(); err != nil {
		t.Fatal(err)
	}
	if e := w.Want("session.closed"); e.Payload.Reason != "peer_disconnected" {
		t.Errorf("case 41: %+v", e)
	}
	w.WantClose(1001)

	w = fixture.Start(t, env).AEPWSSocket(t, "s")
	w.Say(fixture.AEPWSDomain("a", "e2"), fixture.AEPWSDomain("a", "e3"))
	for _, want := range []string{"e2:2", "e3:3"} {
		if e := w.Want("event.acknowledged"); e.Payload.Cursor != want {
			t.Errorf("B51, B56: %+v, want %s", e, want)
		}
	}
}

// Case 41: a stop tells every session, and is over within 5 s.
func TestAEPWSShutdown(t *testing.T) {
	f := fixture.Start(t, map[string]string{"SLUICE_SURFACES": "aepws"})
	var ws []*fixture.AEPWS
	for i := range 50 {
		ws = append(ws, f.AEPWSSocket(t, fmt.Sprint("s", i)))
	}
	ws[0].Say(fixture.AEPWSDomain("a", "e1"))
	ws[0].Want("event.acknowledged")
	done := f.Stopping(t)
	for _, w := range ws {
		if e := w.Want("session.closed"); e.Payload.Reason != "peer_disconnected" {
			t.Errorf("case 41: %+v", e)
		}
		w.WantClose(1001)
		_ = w.Close()
	}
	fixture.Drained(t, done)
}

// Many publishers that do not wait get their answers in order, and each number
// is given once.
func TestAEPWSPublishers(t *testing.T) {
	f := fixture.Start(t, map[string]string{"SLUICE_SURFACES": "aepws", "SLUICE_LOOPS": "2"})
	const publishers, events = 6, 600
	var seen sync.Map
	var wg sync.WaitGroup
	for p := range publishers {
		w := f.AEPWSSocket(t, fmt.Sprint("p", p))
		wg.Go(func() {
			for i := range events {
				w.Say(fixture.AEPWSDomain(fmt.Sprint("p", p), fmt.Sprintf("e%d", i)))
			}
		})
		wg.Go(func() {
			last := 0
			for i := range events {
				e, _ := w.Receive()
				id, n := "", 0
				if at := strings.LastIndexByte(e.Payload.Cursor, ':'); at > 0 {
					id = e.Payload.Cursor[:at]
					_, _ = fmt.Sscan(e.Payload.Cursor[at+1:], &n)
				}
				_, twice := seen.LoadOrStore(n, true)
				if id != fmt.Sprintf("e%d", i) || n <= last || n > publishers*events || twice {
					t.Errorf("publisher %d: answer %d is %+v", p, i, e)
					return
				}
				last = n
			}
		})
	}
	wg.Wait()
}

// Case 33 over real sockets, on whatever loops they are.
func TestAEPWSReplaced(t *testing.T) {
	f := fixture.Start(t, map[string]string{"SLUICE_SURFACES": "aepws", "SLUICE_LOOPS": "2"})
	old := f.AEPWSSocket(t, "s")
	for range 10 {
		w := f.AEPWSSocket(t, "s")
		if e := old.Want("session.closed"); e.Payload.Reason != "replaced" {
			t.Fatalf("case 33: %+v", e)
		}
		old.WantClose(1000)
		old = w
	}
}

// Section 1: without a token, and off loopback, the binding is left out with a
// line in the log, and stops the start where it was named.
func TestAEPWSExposed(t *testing.T) {
	env := map[string]string{"AEP_HOST": "0.0.0.0", "AEP_ALLOW_OPEN": "1", "SLUICE_SURFACES": ""}
	f := fixture.Start(t, env)
	if r := f.Get(t, "/aep"); r.Status != http.StatusNotFound {
		t.Errorf("/aep is served: %d", r.Status)
	}
	if !strings.Contains(f.Log.String(), "the aep-0.1 binding is not served") {
		t.Error("the log does not say so")
	}
	env["SLUICE_SURFACES"] = "aep,aepws"
	if _, err := config.FromMap(env); !errors.Is(err, aepws.ErrExposed) {
		t.Errorf("named: %v", err)
	}
	for name, value := range map[string]string{"AEPWS_TOKEN": fixture.Token, "AEP_TOKEN": fixture.Token, "AEPWS_ALLOW_OPEN": "1"} {
		allowed := map[string]string{name: value}
		maps.Copy(allowed, env)
		f := fixture.Start(t, allowed)
		if r := f.Get(t, "/aep"); r.Status != http.StatusUpgradeRequired {
			t.Errorf("%s: /aep: %d", name, r.Status)
		}
	}
}
