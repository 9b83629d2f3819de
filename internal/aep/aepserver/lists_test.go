package aepserver_test

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R61.
func TestSessionQueriesAreRefused(t *testing.T) {
	for _, target := range []string{"/sessions?", "/sessions/events?session=s"} {
		r := aeptest.NewQueryRig(t)
		for _, bad := range []string{"limit=0&last=0", "limit=x&last=10001", "filter=x", "capture=x", "capture=full&capture=none"} {
			r.Get(target+"&"+bad, " 400 ")
		}
		r.Get("/sessions/events", " 400 ", "session is missing")
		r.Config.Guard, _ = auth.NewGuard(nil, false, true)
		r.Ask("GET "+target, "Origin: https://other.example").WantResponse(" 403 ")
		r.Config.Auth = auth.New("token")
		r.Ask("OPTIONS " + target).WantResponse(" 204 ")
		r.Get(target, " 401 ")
		r.Get(target+"&access_token=token", " 200 ")
	}
}

// A long queue must not outlast the drain time. Covers R60.
func TestWaitingSessionQueriesAreRefusedAtShutdown(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	release := r.HoldTurn()
	w := r.Ask("GET /sessions")
	r.Store.Shut()
	release()
	r.AwaitQueries()
	w.WantResponse(" 503 ", "shutting down")
}
