package outbox

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestEventsWaitForATokenThatMayPublish(t *testing.T) {
	r := newRig(t)
	file := filepath.Join(t.TempDir(), "token")
	r.must(os.WriteFile(file, []byte("old"), 0o600))
	r.must(r.Close(t.Context()))
	cfg := r.cfg
	cfg.Relay = cfg.Relay.WithTokenFile(file)
	r.open(cfg)
	r.startRelay(testrelay.Access(t, `grant = [
		{name = "old", token = "old", may = ["publish"], expires = 2020-01-01T00:00:00Z},
		{name = "people", token = "people", may = ["observe", "control"]},
		{name = "agent", token = "agent", may = ["publish"]},
	]`))
	want := r.progress("s", 5)
	for _, step := range []struct{ reason, next string }{{"expired", "people"}, {"may not publish", "agent"}} {
		poll.Until(t, step.reason, func() bool { return strings.Contains(r.Status().Error, step.reason) })
		r.must(os.WriteFile(file, []byte(step.next), 0o600))
	}
	r.awaitSent(5)
	r.wantHeld(want)
}
