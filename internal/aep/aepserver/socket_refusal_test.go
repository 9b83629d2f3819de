package aepserver_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// A publisher may never read its error frames, so the operator is told too.
func TestSocketRefusalsAreExplainedAndLogged(t *testing.T) {
	f := func(want string, texts ...string) {
		t.Helper()
		r := aeptest.NewRig(t, 1<<20)
		var log bytes.Buffer
		r.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
		r.Config.Rate = limit.NewRate(1, 1, r.Clock.Now())
		w := r.DialFromAddress()
		w.Send(relaytest.HandshakeRequest("x", "/socket", relaytest.WSOptions{}))
		w.Text()
		w.Say(aeptest.HelloText)
		w.Say(texts...)
		if got := strings.Join(w.Frames(), "\n"); !strings.Contains(got, want) || !strings.Contains(log.String(), want) {
			t.Errorf("frames %s, log %q, want %q in both", got, &log, want)
		}
	}
	f("attention", strings.Replace(aeptest.Notice(0, 0), "progress.status", "log.emitted", 1))
	f("nested too deep", strings.Repeat("[", 2000))
	f("SLUICE_INGEST_RATE", aeptest.Notice(0, 0), aeptest.PauseOf("ann", "s"))
}

// Covers R332.
func TestCloseNamesTheLimit(t *testing.T) {
	const hugeFrame = "\x81\xff\x00\x00\x00\x00\x10\x00\x00\x00mask"
	r := aeptest.NewRig(t, 1<<20)
	before, after := r.Upgrade(), r.Socket()
	before.Send(hugeFrame)
	before.WantFrames("before hello", "close 1009 message is larger than 65536 bytes (fixed limit)")
	after.Send(hugeFrame)
	after.WantFrames("after hello", "close 1009 message is larger than 16777216 bytes (AEP_MAX_BODY)")
}
