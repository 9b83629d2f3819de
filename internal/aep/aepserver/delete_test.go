package aepserver

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/auth"
)

func (r queryRig) delete(query string, headers ...string) *wire {
	w := r.ask("DELETE /sessions?"+query, headers...)
	if len(w.Received()) == 0 { // not refused
		(<-r.hops)()
		r.run()
	}
	return w
}

// Covers R808, R820, R822.
func TestDeletedSessionIsInNoReplay(t *testing.T) {
	r := newQueryRig(t)
	var log bytes.Buffer
	r.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
	r.publish("a0 b0 a1 b1")
	r.get("/sessions", `"session":"b"`)

	r.delete("session=b").wantResponse(" 200 ", `{"fleet":"default","found":true,"other_fleets":[],"history":"none"}`)
	wantInOrder(t, log.String(), "session deleted", "grant=", "fleet=default session=b client=")
	if list := r.get("/sessions"); strings.Contains(list, `"session":"b"`) {
		t.Errorf("still listed: %s", list)
	}
	r.get("/sessions/events?session=b", `"events":[]`)
	r.delete("session=b").wantResponse(" 200 ", `"found":false`)
	r.publish("b2")
	r.reconnect("", "a:0:0").wantOutline("from the live window", "a1 b2")
	r.reconnect("", "b:0:1").wantOutline("from the buffers", "a0 a1 b2")
}

// Covers R820, R821.
func TestDeletionIsRefusedOnAnOpenRelay(t *testing.T) {
	r := newQueryRig(t)
	r.publish("a0")
	r.delete("session=a", "Origin: http://localhost").wantResponse(" 403 ", "web pages")
	for _, query := range []string{"", "session=a&session=b", "session=a&fleet=x", "session=" + strings.Repeat("a", 1025)} {
		r.delete(query).wantResponse(" 400 ")
	}
	r.get("/sessions", `"session":"a"`)
}

// Covers R821.
func TestDeletionStaysWithinTheGrant(t *testing.T) {
	r := newQueryRig(t)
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
	r.publish("a0 b0")
	if _, err := r.Config.Auth.Load([]string{"t-plain"}, &access); err != nil {
		t.Fatal(err)
	}
	wantInOrder(t, r.answerToPost("user", startOf("ann", "b"), startOf("ann", "c")), " 202 ")

	const as = "Authorization: Bearer t-"
	r.delete("session=b").wantResponse(" 401 ")
	r.delete("session=b&access_token=t-blue", as+"wrong").wantResponse(" 403 ", "Authorization header")
	r.delete("session=b", as+"user").wantResponse(" 403 ", "to operate")
	r.delete("session=b", as+"ann").wantResponse(" 403 ", "whole session")
	r.delete("session=b&fleet=default", as+"blue").wantResponse(" 403 ", "fleet blue")
	r.delete("session=b", as+"blue").wantResponse(`"fleet":"blue","found":true,"other_fleets":[]`)
	r.delete("session=c", as+"plain").wantResponse(`"found":false,"other_fleets":["blue"]`)
	r.delete("session=c&fleet=blue", as+"plain").wantResponse(`"found":true`)
	r.reconnect("access_token=t-plain", "a:0:0").wantOutline("the other fleet's session", "b0")
}

// Covers R808, R820.
func TestDeletionGoesThroughTheHistory(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		r.startPost("plain", startOf("ann", "kept"), startOf("ann", "secret")).wantSoon(" 202 ")
		running := newHistoryRig(t, history.Config{Log: log})
		ask := func() *wire {
			return r.ask("DELETE /sessions?session=secret", "Authorization: Bearer t-plain")
		}
		release, w := log.Hold(), ask()
		w.wantSilence()
		time.Sleep(history.DefaultWait)
		w.wantSoon(" 503 ", "Retry-After")
		release()
		ask().wantSoon(" 200 ", `"history":"file"`)
		for _, node := range []*rig{r, running, newHistoryRig(t, history.Config{Log: log})} {
			if got := node.startStream("plain", "from=all&live=0", "").wantSoon("kept"); strings.Contains(got, "secret") {
				t.Errorf("replayed: %s", got)
			}
		}
	})
}
