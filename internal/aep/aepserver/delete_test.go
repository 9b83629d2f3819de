package aepserver_test

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R820, R821.
func TestDeletionIsRefusedOnAnOpenRelay(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	r.Publish("a0")
	r.Delete("session=a", "Origin: http://localhost").WantResponse(" 403 ", "web pages")
	for _, query := range []string{"", "session=a&session=b", "session=a&fleet=x", "session=" + strings.Repeat("a", 1025)} {
		r.Delete(query).WantResponse(" 400 ")
	}
	r.Get("/sessions", `"session":"a"`)
}

// Covers R821.
func TestDeletionStaysWithinTheGrant(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	var access auth.Access
	for _, spec := range []auth.GrantSpec{
		{Name: "blue", Fleet: "blue", May: []string{"operate"}},
		{Name: "user", Fleet: "blue", May: []string{"observe", "publish", "control"}},
		{Name: "ann", Fleet: "blue", May: []string{"operate"}, Filter: `{"agent":"ann"}`},
	} {
		if err := access.Add("t-"+spec.Name, spec); err != nil {
			t.Fatal(err)
		}
	}
	r.Publish("a0 b0")
	if _, err := r.Config.Auth.Load([]string{"t-plain"}, &access); err != nil {
		t.Fatal(err)
	}
	aeptest.WantInOrder(t, r.AnswerToPost("user", aeptest.StartOf("ann", "b"), aeptest.StartOf("ann", "c")), " 202 ")

	const as = "Authorization: Bearer t-"
	r.Delete("session=b").WantResponse(" 401 ")
	r.Delete("session=b&access_token=t-blue", as+"wrong").WantResponse(" 403 ", "Authorization header")
	r.Delete("session=b", as+"user").WantResponse(" 403 ", "to operate")
	r.Delete("session=b", as+"ann").WantResponse(" 403 ", "whole session")
	r.Delete("session=b&fleet=default", as+"blue").WantResponse(" 403 ", "fleet blue")
	r.Delete("session=b", as+"blue").WantResponse(`"fleet":"blue","found":true,"other_fleets":[]`)
	r.Delete("session=c", as+"plain").WantResponse(`"found":false,"other_fleets":["blue"]`)
	r.Delete("session=c&fleet=blue", as+"plain").WantResponse(`"found":true`)
	r.Reconnect("access_token=t-plain", "a:0:0").WantOutline("the other fleet's session", "b0")
}

func TestDeletionFindsACatalogedSummary(t *testing.T) {
	aeptest.WithFile(t, historystore.Config{}, func(t *testing.T, r *aeptest.FileRig) {
		r.Append(aeptest.StartOf("ann", "s"))
		r.Restart(t)
		blue := r.Hub.StoredFleet("blue")
		blue.Summaries.TrimTo(0)
		blue.Buffers.Clear()
		if blue.Knows("s") {
			t.Fatal("the session is still in memory")
		}
		f := func(query, want string) {
			t.Helper()
			w := r.Dial()
			w.Send("DELETE /sessions?" + query + " HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer t-plain\r\n\r\n")
			w.WantSoon(want)
		}
		f("session=s", `"found":false,"other_fleets":["blue"]`)
		f("session=s&fleet=blue", `"found":true`)
		f("session=s&fleet=blue", `"found":false`)
	})
}

// Covers R820, R4508.
func TestDeletionInARetiredFleetSucceeds(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	r.Hub.KeepName("old", 0)
	r.Delete("session=s&fleet=old").WantResponse(" 200 ", `"fleet":"old","found":false`)
}
