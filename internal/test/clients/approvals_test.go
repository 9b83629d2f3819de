package clients

import (
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/released"
)

type approvalList struct {
	Approvals  []object
	Incomplete bool
}

func (d *driver) approvals(selectors object) call {
	d.t.Helper()
	return d.begin("approvals", object{"select": selectors})
}

// wantApprovals checks the keys of a list, in their order.
func (d *driver) wantApprovals(selectors object, want string) approvalList {
	d.t.Helper()
	list := decode[approvalList](d.t, d.approvals(selectors).result())
	var keys []string
	for _, a := range list.Approvals {
		keys = append(keys, a["key"].(string))
	}
	if got := strings.Join(keys, " "); got != want {
		d.t.Errorf("%v selects %q, want %q", selectors, got, want)
	}
	return list
}

func fromNow(d time.Duration) string {
	return time.Now().Add(d).UTC().Format("2006-01-02T15:04:05-07:00")
}

// Covers R5075.
func TestApprovalsListsWhatIsSelected(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		alice.wantApprovals(object{}, "")

		const odd = "a/b&c=+%é"
		form := object{"fields": []object{{"id": "euros", "type": "number"}}}
		alice.askKept(odd, noWait, form).fails("pending")
		team.decide(odd, `{"option":"allow","values":{"euros":80.5}}`)
		alice.askKept(odd, form).result()
		alice.askKept("moved", noWait, from("alice")).fails("pending")
		team.decide("moved", allowOption)
		alice.askKept("moved", noWait, from("bob")).fails("pending")
		alice.askKept("stopped", noWait, object{"session": "other"}).fails("pending")
		session := team.kept("stopped").Session
		team.dial(machine.people["bob"].Token, session).command(relaytest.Event{Type: typeStop, Session: session, Data: `{"scope":"session"}`})

		const all = odd + " moved stopped"
		poll.Until(t, "the list has every member of the relay's records", func() bool {
			r, err := relaytest.Get(team.plain, relaytest.WithToken("/questions", machine.people["alice"].Token), poll.Patience)
			must(t, err)
			list := decode[approvalList](t, alice.approvals(object{}).result())
			return !list.Incomplete && reflect.DeepEqual(list.Approvals, decode[struct{ Questions []object }](t, r.Body).Questions)
		})
		for _, c := range []struct {
			selectors object
			want      string
		}{
			{object{"state": "open"}, "moved"},
			{object{"key": odd}, odd},
			{object{"session": "other"}, "stopped"},
			{object{"by": "bob"}, "stopped"},
			{object{"by": "alice", "state": "open"}, "moved"},
			{object{"fleet": "another"}, ""},
			{object{"since": fromNow(day)}, ""},
			{object{"asked_since": fromNow(day)}, ""},
			{object{"asked_before": fromNow(-day)}, ""},
		} {
			alice.wantApprovals(c.selectors, c.want)
		}
		period := object{"fleet": fleet, "since": fromNow(-day), "asked_since": fromNow(-day), "asked_before": fromNow(day)}
		if list := decode[approvalList](t, alice.approvals(period).result()); len(list.Approvals) != len(strings.Fields(all)) {
			t.Errorf("%v selects %v", period, list)
		}

		wantCause(t, alice.approvals(object{"state": "paid"}).fails("refused"), "state must be")
		if team.client != "go" { // it cannot tell a zero value from none
			alice.approvals(object{"by": ""}).fails("usage")
			alice.approvals(object{"by": nil}).fails("usage")
		}
	})
}

// Covers R5075.
func TestApprovalsReadsAllPagesAndChecksEach(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		const a, b = `{"key":"a","question_session":"A","state":"open"}`, `{"key":"b","question_session":"B"}`
		pages := map[string]string{
			"":  `{"questions":[` + a + `,` + b + `],"more":true,"next":"2","selected":["by","key"]}`,
			"2": `{"questions":[],"more":true,"next":"3","unreadable":1,"selected":["by","key"]}`,
			"3": `{"questions":[` + strings.Replace(a, "open", "taken", 1) + `],"more":false,"selected":["by"]}`,
		}
		server := startRecorder(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			page := pages[r.FormValue("page")]
			if r.FormValue("by") == "proxy" {
				page = `{"status":"ok"}`
			}
			_, _ = w.Write([]byte(page)) // the test notices what is missing
		})
		d := team.driver("SLUICE_URL="+server.URL, "AEP_TOKEN=token")
		d.do("connect", nil)
		if list := d.wantApprovals(object{"by": "alice"}, "b a"); !t.Failed() && (!list.Incomplete || list.Approvals[1]["state"] != "taken") {
			t.Errorf("the list is %v", list)
		}
		wantCause(t, d.approvals(object{"key": "a"}).fails("refused/unsupported"), "upgrade")

		d = team.driver("SLUICE_URL="+server.URL, "AEP_TOKEN=token")
		d.do("connect", object{"timeout": 300})
		d.approvals(object{"by": "proxy"}).fails("unreachable")
	})
}

// Covers R5075.
func TestApprovalsGetsNoWrongListFromAnOldRelay(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.program = released.Program(t, released.V1130)
		team.start()
		alice := team.join("alice", nil)
		alice.askKept("k", noWait).fails("pending")
		alice.wantApprovals(object{"state": "open", "since": fromNow(-day), "fleet": fleet}, "k")
		alice.wantApprovals(object{"state": "taken"}, "")
		for name, value := range (object{"asked_since": fromNow(day), "asked_before": fromNow(-day), "by": "bob", "key": "other"}) {
			wantCause(t, alice.approvals(object{name: value}).fails("refused/unsupported"), name)
		}
		wantCause(t, alice.approvals(object{"session": "other"}).fails("refused"), "session")
	})
}
