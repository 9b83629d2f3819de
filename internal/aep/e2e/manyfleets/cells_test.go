package manyfleets

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
)

// Covers R3585. Both cells trust the same issuer for the same fleet, so only the
// audience and the cluster's name keep them apart.
func TestClustersOnOneNATSAreSeparateCells(t *testing.T) {
	const blue = "fleet = 'blue'\nsubjects = ['system:serviceaccount:blue:*']\n"
	nats := natstest.Start(t, 1)
	issuer := newIssuer(t)
	east := deployCell(t, nats, "east", 1, issuer.table("east")+blue)
	west := deployCell(t, nats, "west", 2, issuer.table("west")+blue)
	eastToken, westToken := issuer.token("blue", "east"), issuer.token("blue", "west")

	for _, outsider := range []client{east.client(0, westToken), west.client(0, eastToken)} {
		outsider.publish("stray", http.StatusUnauthorized)
		outsider.want(http.StatusUnauthorized, http.MethodGet, "/sessions", "")
	}

	reader := west.client(1, westToken).follow("cursor=start")
	checkWest := func(name string) {
		t.Helper()
		west.client(0, westToken).publish(name, http.StatusAccepted)
		fixture.NoError(t, expect(reader, name))
	}
	east.client(0, eastToken).publish("east-before", http.StatusAccepted)
	checkWest("west-before")
	eastEvent, err := nextEvent(east.client(0, eastToken).follow("cursor=start"))
	fixture.NoError(t, err)
	east.kill()
	checkWest("west-during")
	east.start()
	checkWest("west-after")

	back := east.client(0, eastToken)
	for _, got := range []string{back.stored(), back.get("/sessions")} {
		if !strings.Contains(got, "east-before") || strings.Contains(got, "west-") {
			t.Errorf("east does not hold exactly its own events:\n%s", got)
		}
	}

	// A reader whose fleet has moved learns that its cursor means nothing here.
	first, err := nextEvent(west.client(0, westToken).follow("cursor=" + eastEvent.ID))
	if err != nil || !strings.Contains(first.Raw, "gap") {
		t.Errorf("with the other cell's cursor: %q, %v; want a gap", first.Raw, err)
	}
}
