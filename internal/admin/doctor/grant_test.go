package doctor

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestNarrowGrants(t *testing.T) {
	address := startRelay(t, testrelay.Access(t, `grant = [
		{name = "agent", token = "agent", may = ["publish"]},
		{name = "wall", token = "wall", may = ["observe"]},
		{name = "old", token = "old", may = ["observe"], expires = 2020-01-01T00:00:00Z},
	]`))
	o := Options{Quick: true, Publish: true}

	found := examine(t, address, "agent", o)
	for _, check := range []string{"origin", "stream", "compression"} {
		want(t, found, check, Skip, "may not observe")
	}
	want(t, found, "websocket", OK)
	want(t, found, "publish", OK, "accepted")

	found = examine(t, address, "wall", o)
	want(t, found, "origin", OK)
	want(t, found, "publish", Fail, "use a token that may publish")

	want(t, examine(t, address, "old", o), "token", Fail, "expired")
}
