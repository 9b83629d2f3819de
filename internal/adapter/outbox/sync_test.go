package outbox

import (
	"os"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/poll"
	"github.com/sluice-relay/sluice/internal/test/thinvolume"
)

// Covers R3003.
func TestWaitingEventsSurviveAFailedWriteAndAPowerCut(t *testing.T) {
	thinvolume.Run(t, func(v *thinvolume.Volume) {
		r := newRig(t)
		r.reopen(func() { r.cfg.Dir = v.Dir })
		var want []string
		v.Failing(func() {
			want = r.progress("s", 100)
			poll.Until(t, "the warning", func() bool {
				log, _ := os.ReadFile(r.logFile)
				return strings.Contains(string(log), "cannot save")
			})
		})
		want = append(want, r.progress("s", 100)...)
		r.reopen(func() { r.cfg.Dir = v.AfterPowerCut() })
		r.startRelay()
		r.awaitSent(200)
		r.wantHeld(want)
	})
}
