//go:build linux

package adapter

import (
	"bytes"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

func TestAdmission(t *testing.T) {
	r := newRig(t).start()
	f := func(path, key, host, origin string, want int) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+r.Address+path, strings.NewReader("not JSON"))
		must(t, err)
		req.Host, req.Close = host, true
		req.Header.Set("Authorization", "Bearer "+key)
		if origin != "" {
			req.Header.Set("Origin", origin)
		}
		resp, err := new(http.Transport).RoundTrip(req)
		must(t, err)
		must(t, resp.Body.Close())
		if resp.StatusCode != want {
			t.Errorf("status %d, want %d", resp.StatusCode, want)
		}
	}
	path, key := "/hooks/"+testTool, r.cfg.HookKey
	f(path, "", "", "", 401)
	f(path, testToken, "", "", 401)
	f("/stop", key, "", "", 401)
	f(path, key, "site.example", "", 403)
	f(path, key, "", "https://site.example", 403)
	f("/hooks/other", key, "", "", 404)
	f(path, key, "localhost", "", 200)
	poll.Until(t, "one ignored hook", func() bool { return r.status().Tools[0].Ignored == 1 })
}

func TestCaptureLevelsAndSecrets(t *testing.T) {
	r := newRig(t).withRelay(testToken)
	r.cfg.QuestionTimeout, r.cfg.SecretVariables, r.cfg.Getenv = 0, "OTHER,SWORDFISH", strings.ToLower
	r.start().hook("PreToolUse", "deploy")
	if event := r.expect("tool.requested", `"capture":"metadata"`); strings.Contains(event, "deploy") {
		t.Errorf("content in %s", event)
	}
	r.hook("PermissionRequest", "deploy swordfish "+testToken)
	r.expect("attention.requested", "deploy [REDACTED:secret] [REDACTED:secret]")
}

func TestOneAdapterPerDirectory(t *testing.T) {
	r := newRig(t).start()
	if err := Run(t.Context(), r.cfg); !errors.Is(err, ErrRunning) {
		t.Errorf("second Run: %v", err)
	}
	r.stop()
	must(t, client.WritePrivateJSON(filepath.Join(r.cfg.Dir, instanceFile), r.Instance))
	if _, err := Find(r.cfg.Dir); !errors.Is(err, ErrNotRunning) {
		t.Errorf("Find with the record of a dead adapter: %v", err)
	}
}

func TestTakenPort(t *testing.T) {
	r := newRig(t)
	r.cfg.Listen = newRig(t).start().Address
	if err := Run(t.Context(), r.cfg); err == nil || !strings.Contains(err.Error(), "--listen") {
		t.Errorf("Run: %v", err)
	}
	r.cfg.Detached = true
	if got := r.start().status().Warnings; len(got) != 1 || !strings.Contains(got[0], r.cfg.Listen) {
		t.Errorf("warnings %q", got)
	}
}

func TestHookGivesUpOnAnAdapterThatHangs(t *testing.T) {
	shorten(t, &replyTimeout)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	_, err = Instance{Address: silent.Addr().String()}.Hook(t.Context(), testTool, nil)
	if err == nil || !strings.Contains(err.Error(), "no reply from the adapter") {
		t.Errorf("Hook: %v", err)
	}
	must(t, silent.Close())
}

func TestQueueIsBounded(t *testing.T) {
	for size, room := range map[int]int{1: maxQueuedJobs, 1 << 20: maxQueuedBytes >> 20} {
		w, text := &worker{jobs: make(chan func(), maxQueuedJobs)}, make([]byte, size)
		for range room {
			must(t, w.submit(hooks.Origin{}, text, nil))
		}
		if err := w.submit(hooks.Origin{}, text, nil); !errors.Is(err, errQueueFull) {
			t.Errorf("after %d hooks of %d bytes: %v", room, size, err)
		}
	}
}

// R1401
func TestOversizedHookIsRefused(t *testing.T) {
	w, body := httptest.NewRecorder(), bytes.NewReader(make([]byte, maxPayloadBytes+1))
	if _, ok := new(server).readPayload(w, httptest.NewRequest(http.MethodPost, "/", body)); ok || w.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("status %d: %s", w.Code, w.Body)
	}
}

func TestSettingsAreSavedPrivately(t *testing.T) {
	cfg := newRig(t).cfg
	must(t, cfg.Save(cfg.Dir))
	if got, err := LoadSettings(cfg.Dir); err != nil || got != cfg.Settings {
		t.Errorf("loaded %+v, %v", got, err)
	}
	if exposure, err := platform.Exposure(filepath.Join(cfg.Dir, settingsFile)); exposure != "" || err != nil {
		t.Error(exposure, err)
	}
}

func TestLogStartsOverAtItsLimit(t *testing.T) {
	log, err := OpenLog(t.TempDir())
	must(t, err)
	for _, size := range []int{maxLogBytes + 1, 5} {
		_, err = log.Write(make([]byte, size))
		must(t, err)
	}
	must(t, log.Close())
	if text, err := os.ReadFile(log.file.Name()); len(text) != 5 {
		t.Errorf("%d bytes, %v", len(text), err)
	}
}
