package aepserver

import (
	"bytes"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// addressed is a simulated socket with an address, which rate limits need.
type addressed struct{ *simloop.Socket }

func (addressed) RemoteAddr() netip.AddrPort { return netip.MustParseAddrPort("127.0.0.1:1") }

// A publisher may never read its error frames, so the operator is told too.
func TestSocketRefusalsAreExplainedAndLogged(t *testing.T) {
	f := func(want string, texts ...string) {
		t.Helper()
		r := newRig(t, 1<<20)
		var log bytes.Buffer
		r.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
		r.Config.Rate = limit.NewRate(1, 1, r.clock.Now())
		w := r.dialFromAddress()
		w.send(relaytest.HandshakeRequest("x", "/socket", relaytest.WSOptions{}))
		w.text()
		w.say(helloText)
		w.say(texts...)
		if got := strings.Join(w.frames(), "\n"); !strings.Contains(got, want) || !strings.Contains(log.String(), want) {
			t.Errorf("frames %s, log %q, want %q in both", got, &log, want)
		}
	}
	f("attention", strings.Replace(notice(0, 0), "progress.status", "log.emitted", 1))
	f("nested too deep", strings.Repeat("[", 2000))
	f("SLUICE_INGEST_RATE", notice(0, 0), pauseOf("ann", "s"))
}

func TestR332CloseNamesTheLimit(t *testing.T) {
	const hugeFrame = "\x81\xff\x00\x00\x00\x00\x10\x00\x00\x00mask"
	r := newRig(t, 1<<20)
	before, after := r.upgrade(), r.socket()
	before.send(hugeFrame)
	before.wantFrames("before hello", "close 1009 message is larger than 65536 bytes (fixed limit)")
	after.send(hugeFrame)
	after.wantFrames("after hello", "close 1009 message is larger than 16777216 bytes (AEP_MAX_BODY)")
}
