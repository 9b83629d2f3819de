package doctor

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R4463.
func TestChecksDoNotCrowdEachOtherOut(t *testing.T) {
	t.Parallel()
	check := func(t *testing.T, address string) {
		found := examine(t, address, testToken, Options{Publish: true})
		for _, name := range []string{"stream", "compression", "websocket"} {
			want(t, found, name, OK)
		}
		for _, f := range found {
			if f.Verdict == Fail {
				t.Error(f.Line(false))
			}
		}
	}
	relaytest.EachConnLimit(t, func(t *testing.T, front func(string) string) {
		check(t, front(strings.TrimPrefix(startRelay(t, "AEP_TOKEN="+testToken), "http://")))
	})
	check(t, startRelay(t, "AEP_TOKEN="+testToken, "SLUICE_MAX_CONNS_PER_IP=1"))
}
