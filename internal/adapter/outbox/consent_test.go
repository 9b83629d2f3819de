package outbox

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client"
)

// R2142
func TestBoundContentGoesToNoOtherRelay(t *testing.T) {
	for _, bound := range []bool{true, false} {
		r := newRig(t)
		hasContent := func() bool {
			files, err := filepath.Glob(filepath.Join(r.cfg.Dir, "*"+segmentSuffix))
			r.must(err)
			var all []byte
			for _, file := range files {
				text, err := os.ReadFile(file)
				r.must(err)
				all = append(all, text...)
			}
			r.update(func() {
				for _, k := range r.kept {
					all = append(all, k.Text...)
				}
			})
			return strings.Contains(string(all), "private")
		}
		reopen := func(cfg Config, between func()) {
			r.must(r.Close(t.Context()))
			between()
			r.open(cfg)
		}
		cfg := r.cfg
		cfg.BindContent = bound
		reopen(cfg, func() {})
		r.add(Event{Type: "run.finished", Session: "gone", Run: "r", Capture: "redacted", Data: map[string]any{"summary": "private"}})
		r.add(Event{Type: "run.finished", Session: "s", Run: "r", Capture: "redacted", Data: map[string]any{"summary": "private"}})
		first := r.path(r.segments[0].number)
		reopen(cfg, func() { r.must(os.Remove(first)) }) // its ending is now only in kept.json
		if !hasContent() {
			t.Fatal("the same relay does not get the content")
		}

		other, err := client.New("http://127.0.0.1:2", token)
		r.must(err)
		other.HTTP = cfg.Relay.HTTP
		cfg.Relay = other
		reopen(cfg, func() {})
		r.reopen()
		if hasContent() == bound {
			t.Errorf("bound: %v; the log has content: %[1]v", bound)
		}
		r.startRelay()
		r.awaitSent(2)
	}
}
