package aepserver_test

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R59, R650.
func TestOnlyAFreshPageWaitsForANodeThatLags(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		slow := aeptest.LaggingLog{Log: log, Proceed: make(chan struct{})}
		behind := aeptest.NewHistoryRig(t, history.Config{Log: slow})
		ask := func(grant, fresh string) *aeptest.Wire {
			return behind.Ask("GET /sessions/events?session=s&fresh=" + fresh + "&access_token=t-" + grant)
		}
		r.AnswerToPost("blue", aeptest.Notice(1, 0), aeptest.Notice(2, 0))
		ask("blue", "0").WantSoon("HTTP/1.1 200", `"events":[]`)

		expiring := ask("brief", "1")
		late := ask("blue", "1")
		time.Sleep(history.DefaultWait)
		expiring.WantSoon("HTTP/1.1 401")
		late.WantSoon("HTTP/1.1 503", "Retry-After")

		w := ask("blue", "1")
		behind.Settle()
		w.WantSilence()
		close(slow.Proceed)
		w.WantSoon("HTTP/1.1 200", `"seq":1`, `"seq":2`)
	})
}
