package historyfaults

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
	"github.com/sluice-relay/sluice/internal/testrig/thinvolume"
)

// call sends a request with an event as its body, and returns the body of a successful answer.
func call(t *testing.T, p *process.Relay, method, target, event string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+p.Addr+target, strings.NewReader(event))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("AEP-Version", "0.1")
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode >= 300 {
		t.Fatalf("%s %s: %s, %s, %v", method, target, res.Status, body, err)
	}
	return string(body)
}

// Covers R3970, R3971, R3972 and R3973.
func TestLostWritesEndTheRelayOnceAndLeaveAGap(t *testing.T) {
	thinvolume.Run(t, func(v *thinvolume.Volume) {
		start := func() *process.Relay {
			return testrelay.SpawnKilled(t, "AEP_TOKEN="+token, "SLUICE_DATA="+v.Dir, "SLUICE_HISTORY=16MiB", "SLUICE_HISTORY_SYNC=off")
		}
		p, wal := start(), filepath.Join(v.Dir, "history.db-wal")
		publish := func(session string) {
			call(t, p, "POST", "/events", fmt.Sprintf(`{%s,"seq":0}`, envelope("run.started", session, 1)))
		}
		publish("before")
		v.Evict(wal)
		v.Failing(func() {
			publish("lost")
			// Each repair writes the pages again, which keeps them in the cache for a moment.
			poll.Until(t, "the relay's exit", func() bool {
				v.Evict(wal)
				return !p.Alive()
			})
			if p.ExitCode() != 1 || !strings.Contains(p.Tail(), "may be lost; the next start reports a gap") {
				t.Fatalf("exit code %d:\n%s", p.ExitCode(), p.Tail())
			}
			p = start()
			v.Evict(wal)
			if status, _ := testrelay.Readiness(t, p); status != http.StatusServiceUnavailable {
				t.Errorf("/readyz answers %d on a failing disk", status)
			}
		})
		publish("after")

		rest := call(t, p, "GET", "/stream?cursor=start&live=0", "")
		for _, want := range []string{`"session":"before"`, `"reason":"restored"`, `"session":"after"`} {
			_, after, found := strings.Cut(rest, want)
			if !found {
				t.Fatalf("want %s in the rest of the stream:\n%s", want, rest)
			}
			rest = after
		}
	})
}
