package clients

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// Covers R2755.
func TestNodesBurstArrivesWithoutItsEventLoop(t *testing.T) {
	t.Parallel()
	for _, ending := range []string{"block", "exit", "SIGTERM", "SIGKILL"} {
		t.Run("node/"+ending, func(t *testing.T) {
			command := needing("node", "testdata/burst.mjs")(t)
			t.Parallel()
			team := newTeam(t, "node", nil)
			team.start()
			team.command = append(command, "http://"+team.plain, ending)
			team.driver("AEP_TOKEN=" + team.sign(signed.Claims{Subject: "alice"}))

			team.await("burst", "x.test.burst.ended")
			if n := len(team.stored("burst")); n != 30 {
				t.Errorf("the relay has %d events of 30", n)
			}
		})
	}
}
