package aepserver_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// These tests leave the former owner's token valid, so that only the erasure can stop its data.

func startErasingBlue(r *aeptest.Rig) *aeptest.Wire {
	return r.Ask("DELETE /fleets?fleet=blue&force=1", "Authorization: Bearer t-plain")
}

func eraseBlue(r *aeptest.Rig) {
	r.T.Helper()
	w := startErasingBlue(r)
	r.Settle()
	w.WantResponse(" 200 ")
}

// wantNoBlue checks that nothing has brought the erased fleet back.
func wantNoBlue(r *aeptest.Rig) {
	r.T.Helper()
	if r.Hub.Find("blue") != nil {
		r.T.Error("the fleet exists again")
	}
	if unused := r.Exports.Unused(); len(unused) > 0 {
		r.T.Errorf("the operator still sees its exporters: %+v", unused)
	}
}

// Covers R4421.
func TestARequestThatBeganBeforeAnErasureLeavesNothing(t *testing.T) {
	const uselessSpan = `{"traceId":"0000000000000000000000000000000a","spanId":"000000000000000a","name":"query"}`
	for name, request := range map[string]struct{ path, body, status string }{
		"events":           {"/events", aeptest.StartOf("ann", "a"), " 503 "},
		"an export":        {"/v1/traces", relaytest.Traces(relaytest.ChatSpan("a", 1)), " 503 "},
		"a useless export": {"/v1/traces", relaytest.Traces(uselessSpan), " 200 "},
	} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
				w := r.Dial()
				w.Send(fmt.Sprintf("POST %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer t-blue\r\nAEP-Version: 0.1\r\n"+
					"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", request.path, len(request.body)+1, request.body))
				r.Settle()
				eraseBlue(r)
				w.Send(" ")
				r.Settle()
				aeptest.WantParts(t, w.Text(), request.status)
				wantNoBlue(r)
			})
		})
	}
}

// Covers R4421.
func TestEventsThatWaitForARateEndWithTheirFleet(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		w := r.JoinAs("slow")
		for i := range 30 {
			w.Say(aeptest.StartOf("ann", fmt.Sprint("s", i)))
		}
		r.Settle()
		if r.Hub.Find("blue").Knows("s29") {
			t.Fatal("no event waits")
		}
		eraseBlue(r)
		r.Elapse(5 * time.Second)
		wantNoBlue(r)
	})
}

// Another node has stored the marker, and this one reads it late. The first export waits for
// the history, and the second for the first one's turn.
//
// Covers R4421.
func TestExportsThatWaitForTheirTurnEndWithTheirFleet(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		r.Export("blue", relaytest.ChatSpan("a", 1))
		release := log.Hold()
		erasing := startErasingBlue(r)
		r.Settle()
		resume := log.Lag()
		release()
		r.Settle()
		first := r.StartExport("blue", relaytest.ChatSpan("a", 2))
		second := r.StartExport("blue", relaytest.ChatSpan("a", 3))
		first.WantSilence()

		resume()
		r.Settle()
		erasing.WantResponse(" 200 ")
		aeptest.WantParts(t, first.Text(), " 503 ", "erased")
		aeptest.WantParts(t, second.Text(), " 503 ", "erased")
		wantNoBlue(r)
	})
}

// A span that names no conversation takes that of its parent, which the fleet remembers.
//
// Covers R4421.
func TestTheNextOwnerInheritsNothingFromRememberedSpans(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.Export("blue", relaytest.ChatSpan("former", 1))
		eraseBlue(r)
		r.Export("blue", aeptest.UnnamedChild)
		w := r.Ask("GET /sessions", "Authorization: Bearer t-blue")
		r.Settle()
		if list := w.WantResponse(" 200 ", `"session"`); strings.Contains(list, "former") {
			t.Errorf("the next owner got %s", list)
		}
	})
}

// One node has named the claimant, and another answers only after the erasure.
//
// Covers R4423.
func TestACommandThatWaitsForOtherNodesEndsWithItsFleet(t *testing.T) {
	for _, sender := range []string{"blue", "plain"} {
		t.Run(sender, func(t *testing.T) {
			aeptest.WithCluster(t, func(c *aeptest.Cluster) {
				c.Claimant(c.B, "blue", "ann", "a")
				c.Send("blue", aeptest.StartOf("ann", "b"))
				answer := c.HoldAnswers(c.B)
				w := c.Send(sender, aeptest.PauseOf("x", "a"))
				erasing := startErasingBlue(c.C.Rig)
				c.Pass(time.Second)
				erasing.WantResponse(" 200 ")

				answer()
				c.Pass(time.Second)
				for _, n := range c.A.Nodes {
					wantNoBlue(n.Rig)
				}
				if sender == "plain" {
					aeptest.WantParts(t, w.Answers(), "no-route")
				}
			})
		})
	}
}
