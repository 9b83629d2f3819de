package contract

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	codec "github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func wantFrame(t *testing.T, w *relaytest.WS, seq int64) {
	t.Helper()
	m, err := w.Next(poll.Patience)
	if err != nil || m.Opcode != relaytest.OpBinary || string(m.Data) != fixture.IdentityFrame(t, seq) {
		t.Fatalf("frame %d: opcode %d, % x: %v", seq, m.Opcode, m.Data, err)
	}
}

// F2, F8: the surface's rules hold on its own paths, and its answers name the
// server by mode. Another surface's answers do not.
func TestFirehosePaths(t *testing.T) {
	f := func(server string, pairs ...string) {
		t.Helper()
		f := fixture.Start(t, fixture.FirehoseEnv(append(pairs, "SLUICE_SURFACES", "aep,sync,firehose")...))
		for path, status := range map[string]int{
			fixture.FirehosePath: 426, "/xrpc": 404, "/xrpc/x": 404, "/firehose/publish": 405, "/firehose": 404,
			"/admin/firehose/host": 404, "/xrpc/_health": 200,
		} {
			r := f.Do(t, "GET", f.Request("GET", path))
			if r.Status != status || r.Header.Get("Server") != server || r.Header.Get("Content-Type") != "application/json" {
				t.Errorf("GET %s: %d, Server %q, want %d, %q", path, r.Status, r.Header.Get("Server"), status, server)
			}
		}
		for _, path := range []string{"/healthz", "/xrpcs", "/firehoses", "/admin/firehos", "/v1/status"} {
			if r := f.Do(t, "GET", f.Request("GET", path)); r.Header.Get("Server") != "" {
				t.Errorf("GET %s: Server %q", path, r.Header.Get("Server"))
			}
		}
		if w := f.Follow(t, "", relaytest.WSOptions{}); w.Response.Header.Get("Server") != server {
			t.Errorf("101 has Server %q, want %q", w.Response.Header.Get("Server"), server)
		}
	}
	f("sluice")
	f("mine", "FIREHOSE_SERVER_HEADER", "mine")
}

// Without the surface its paths are another's.
func TestFirehoseOff(t *testing.T) {
	f := fixture.Start(t, map[string]string{"SLUICE_SURFACES": "aep,sync", "FIREHOSE_PUBLISH_TOKEN": fixture.Token})
	for _, path := range []string{fixture.FirehosePath, "/xrpc/_health", "/firehose/publish"} {
		if r := f.Do(t, "GET", f.Request("GET", path)); r.Status != 404 || r.Header.Get("Server") != "" {
			t.Errorf("GET %s: %d %v", path, r.Status, r.Header)
		}
	}
}

// F52 without the token's setting: there is no such route.
func TestFirehosePublishOff(t *testing.T) {
	f := fixture.Start(t, map[string]string{"SLUICE_SURFACES": "firehose"})
	r := f.Do(t, "POST", f.Request("POST", "/firehose/publish", fixture.PublishAuth, "Content-Length: 0"))
	if r.Status != 404 || !strings.Contains(string(r.Body), `"NotFound"`) {
		t.Errorf("F52: %d %s", r.Status, r.Body)
	}
}

// F48, case 42: at a clean stop consumers get what was published, and the
// connection ends without a close frame. The next start goes on behind it, and
// whoever has everything is told nothing (F27).
func TestFirehoseCleanStop(t *testing.T) {
	data := t.TempDir()
	f := fixture.Start(t, fixture.FirehoseEnv("SLUICE_DATA", data, "SLUICE_LOOPS", "2"))
	var all []*relaytest.WS
	for range 4 {
		all = append(all, f.Follow(t, "", relaytest.WSOptions{}))
	}
	late := f.Follow(t, "", relaytest.WSOptions{})
	const frames = 20
	for seq := int64(1); seq <= frames; seq++ {
		f.PublishFrame(t, seq)
	}
	all = append(all, f.Follow(t, "?cursor=0", relaytest.WSOptions{}))
	fixture.Drained(t, f.Stopping(t))
	for i, w := range append(all, late) {
		for seq := int64(1); seq <= frames; seq++ {
			wantFrame(t, w, seq)
		}
		if m, err := w.Next(poll.Patience); !errors.Is(err, io.EOF) {
			t.Errorf("F48: consumer %d ends with opcode %d, %v, want a FIN alone", i, m.Opcode, err)
		}
	}

	f = fixture.Start(t, fixture.FirehoseEnv("SLUICE_DATA", data))
	w := f.Follow(t, fmt.Sprintf("?cursor=%d", frames), relaytest.WSOptions{})
	f.PublishFrame(t, frames+1)
	wantFrame(t, w, frames+1)
}

// F48: a drain window ends consumers one after the other, and those that are
// left still get frames.
func TestFirehoseDrain(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, fixture.FirehoseEnv("SLUICE_DRAIN", "1"))
	var all []*relaytest.WS
	for range 6 {
		all = append(all, f.Follow(t, "", relaytest.WSOptions{}))
	}
	f.PublishFrame(t, 1)
	done := f.Stopping(t)
	for _, w := range all {
		wantFrame(t, w, 1)
		if m, err := w.Next(poll.Patience); !errors.Is(err, io.EOF) {
			t.Errorf("F48: opcode %d, %v, want a FIN alone", m.Opcode, err)
		}
	}
	fixture.Drained(t, done)
}

// F48: a consumer that reads nothing is given 5 s at the stop and no more, which is
// an orderly end.
func TestFirehoseStopWithStalled(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, fixture.FirehoseEnv("SLUICE_SEND_BUFFER", "16384", "FIREHOSE_VERIFY", "off"))
	stuck := f.Follow(t, "", relaytest.WSOptions{RecvBytes: 4096})
	other := f.Follow(t, "", relaytest.WSOptions{})
	large := func(seq int64) string {
		frame, err := (&codec.Sync{
			DID: "did:plc:a", Rev: "3kdgeujwlq32y", Time: "2026-07-09T10:00:00Z", Blocks: make([]byte, codec.MaxSyncBlockBytes),
		}).Append(nil, seq)
		if err != nil {
			t.Fatal(err)
		}
		return string(frame)
	}
	for seq := int64(1); seq <= 200; seq++ { // more than the buffers of both kernels hold
		f.PublishBody(t, large(1), seq)
		if m, err := other.Next(poll.Patience); err != nil || string(m.Data) != large(seq) {
			t.Fatalf("F36: frame %d of one that reads: %d bytes, %v", seq, len(m.Data), err)
		}
	}
	began := time.Now()
	if err := f.Shutdown(); err != nil {
		t.Errorf("Shutdown with one that reads nothing: %v", err)
	}
	if took := time.Since(began); took < 4*time.Second || took > 20*time.Second {
		t.Errorf("F48: it was given %v, want about 5 s", took)
	}
	if _, err := other.Next(poll.Patience); !errors.Is(err, io.EOF) {
		t.Errorf("the other ends with %v", err)
	}
	if _, err := stuck.Drain(poll.Patience); relaytest.IsTimeout(err) {
		t.Error("the connection that was stuck goes on")
	}
}

// F26, F27: two starts on one directory never give a number twice.
func TestFirehoseNumbersGoOn(t *testing.T) {
	data := t.TempDir()
	for n := range int64(4) {
		f := fixture.Start(t, fixture.FirehoseEnv("SLUICE_DATA", data))
		f.PublishFrame(t, 2*n+1)
		f.PublishFrame(t, 2*n+2)
		if err := f.Shutdown(); err != nil {
			t.Fatal(err)
		}
	}
}
