package upstream

import (
	"log/slog"
	"maps"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// F75: every invalid frame is counted and logged. Those that consumers reject are
// dropped, unless verification is off.
func TestInvalidValues(t *testing.T) {
	f := func(verify string, dropped, tolerated map[string]int64, published ...string) {
		t.Helper()
		o, log := newOrigin(t, nil), &relaytest.LogBuffer{}
		r := newRig(t, newMemory(t), []string{o.url()}, func(c *Config) {
			c.Verify, c.Log = verify, slog.New(slog.NewTextHandler(log, nil))
		})
		p := o.next()
		for i, change := range []func(*firehose.Commit){
			func(c *firehose.Commit) { c.Since = c.Commit.String() },
			func(c *firehose.Commit) { c.Ops[0].Prev = c.Commit },
			func(c *firehose.Commit) { c.Ops[0].Path = "com.example.note/a b" },
			func(c *firehose.Commit) { c.Ops[0].Path = "note/one" },
		} {
			c := commitOf(did(byte('a'+i)), "", rev(1))
			change(c)
			p.send(frame(t, c, int64(i+1)))
		}
		p.send(frame(t, &firehose.Identity{DID: did('a'), Time: "today"}, 5))
		r.at(o.name, 5)
		r.want("F75", published...)
		if h := r.of(o.name); !maps.Equal(h.Dropped, dropped) || !maps.Equal(h.Tolerated, tolerated) {
			t.Errorf("%s: %+v", verify, h)
		}
		if strings.Count(log.String(), "level=WARN") != 5 {
			t.Errorf("%s: want 5 warnings: %s", verify, log.String())
		}
	}
	f(VerifyStructure, map[string]int64{"tid": 1, "datetime": 1}, map[string]int64{"create_prev": 1, "record_key": 1, "nsid": 1},
		"commit 2", "commit 3", "commit 4")
	f(VerifyOff, nil, map[string]int64{"tid": 1, "datetime": 1, "create_prev": 1, "record_key": 1, "nsid": 1},
		"commit 1", "commit 2", "commit 3", "commit 4", "identity 5")
}

// F75: a null in an optional field is counted and logged, and the frame goes on
// without that field, which @atproto/sync would reject.
func TestNullFieldIsLeftOut(t *testing.T) {
	o, log := newOrigin(t, nil), &relaytest.LogBuffer{}
	published := make(chan []byte, 1)
	r := newRig(t, newMemory(t), []string{o.url()}, func(c *Config) {
		c.Log = slog.New(slog.NewTextHandler(log, nil))
		c.Publish = func(f *firehose.Frame) (int64, error) {
			out, err := f.Append(nil, 1)
			published <- out
			return 1, err
		}
	})
	plain := string(frame(t, &firehose.Identity{DID: did('a'), Time: "2026-01-01T00:00:00Z"}, 1))
	o.next().send([]byte(strings.Replace(plain, "\xa3\x63did", "\xa4\x63did", 1) + "\x66handle\xf6"))
	r.at(o.name, 1)
	if got := <-published; string(got) != plain {
		t.Errorf("published %x, want %x", got, plain)
	}
	if h := r.of(o.name); h.Tolerated["null"] != 1 || !strings.Contains(log.String(), "handle") {
		t.Errorf("%+v: %s", h, log.String())
	}
}
