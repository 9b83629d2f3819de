package outbox

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// R1452, R875: a history that holds the cursor gets nothing again. One that was put back
// from a copy does, although its boot id is the same.
func TestResendsOnlyWhatTheHistoryLost(t *testing.T) {
	r, data, backup := newRig(t), t.TempDir(), t.TempDir()
	restart := func(dir string, between func()) {
		r.reopen(func() {
			if old := r.relay.Swap(nil); old != nil {
				fixture.Stop(t, old)
			}
			between()
			r.startRelay("SLUICE_HISTORY=64MiB", "SLUICE_DATA="+dir)
		})
	}
	restart(data, func() {})
	want := r.progress("s", 2)
	r.awaitSent(2)
	restart(data, func() { r.must(os.CopyFS(backup, os.DirFS(data))) })
	want = append(want, r.progress("s", 3)...)
	r.awaitSent(3)
	restart(backup, func() {})
	r.awaitSent(5)
	r.wantHeld(want)
}

// cursorTransport answers GET /cursor itself.
type cursorTransport struct {
	http.RoundTripper
	status int
	body   string
	asked  atomic.Int64
}

func (f *cursorTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Path != "/cursor" {
		return f.RoundTripper.RoundTrip(req)
	}
	f.asked.Add(1)
	return &http.Response{StatusCode: f.status, Body: io.NopCloser(strings.NewReader(f.body)), Request: req}, nil
}

// R875: the cursor's state decides, and the boot id only if the relay gives none.
func TestStateOfTheCursorDecides(t *testing.T) {
	f := func(status int, body string, newBoot bool, asked, resent int64) {
		t.Helper()
		r := newRig(t)
		r.startRelay()
		r.progress("s", 2)
		r.awaitSent(2)
		transport := &cursorTransport{RoundTripper: r.cfg.Relay.HTTP.Transport, status: status, body: body}
		r.reopen(func() {
			if r.cfg.Relay.HTTP.Transport = transport; newBoot {
				r.startRelay()
			}
		})
		if r.awaitSent(resent); transport.asked.Load() != asked {
			t.Errorf("%d %s: asked %d times, want %d", status, body, transport.asked.Load(), asked)
		}
	}
	f(200, `{"state":"held"}`, true, 1, 0)
	f(200, `{"state":"expired"}`, false, 1, 0)
	f(200, `{"state":"lost"}`, false, 1, 2)
	f(200, `<html>`, false, 1, 0)
	f(404, "", false, 1, 0)
	f(404, "", true, 1, 2)
	f(503, "", false, maxUnanswered, 2)
}

// R875: release 54ad843 writes no cursor, so the boot id decides.
func TestStateWithoutACursor(t *testing.T) {
	for newBoot, resent := range map[bool]int64{false: 0, true: 2} {
		r := newRig(t)
		r.startRelay()
		r.progress("s", 2)
		r.awaitSent(2)
		r.reopen(func() {
			path := filepath.Join(r.cfg.Dir, stateFile)
			text, err := os.ReadFile(path)
			r.must(err)
			before, after, found := strings.Cut(string(text), `"cursor":"`+r.state.Cursor+`",`)
			if !found {
				t.Fatalf("no cursor in %s", text)
			}
			if r.must(os.WriteFile(path, []byte(before+after), 0o600)); newBoot {
				r.startRelay()
			}
		})
		r.awaitSent(resent)
	}
}
