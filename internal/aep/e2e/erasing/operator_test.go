package erasing

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// Covers R3945, R3946.
func TestTheOperatorSeesNothingOfAnErasedFleet(t *testing.T) {
	t.Parallel()
	n := newNode(t).start(program)
	checkOperatorsView(t, n, n)
}

// Covers R3945, R3946.
func TestTheOperatorSeesNothingOfAnErasedFleetInCluster(t *testing.T) {
	t.Parallel()
	cluster := "SLUICE_CLUSTER=" + natstest.Start(t, 1).URL()
	checkOperatorsView(t, newNode(t, withHistory, cluster).start(program), newNode(t, withHistory, cluster).start(program))
}

// checkOperatorsView erases through one node, while the customers use n.
func checkOperatorsView(t *testing.T, eraser, n *node) {
	n.leaveTraces("acme", formerMark)
	n.leaveTraces("stays", otherMark)
	socket, binding := n.namedSockets("acme", formerMark)
	for _, text := range n.operatorsView() {
		if !strings.Contains(text, formerMark) {
			t.Fatalf("before erasing, this lacks the fleet: %s", text)
		}
	}

	eraser.erase()
	socket.Refused("unauthorized")
	binding.Want("session.error")
	binding.WantClose(1008)
	check := func() error {
		for _, text := range n.operatorsView() {
			if strings.Contains(text, formerMark) || strings.Contains(text, "acme") || !strings.Contains(text, otherMark) {
				return fmt.Errorf("want only the other fleet in %s", text)
			}
		}
		return nil
	}
	if eraser == n {
		fixture.NoError(t, check())
	} else {
		poll.NoError(t, check)
	}
}

// namedSockets opens a socket on each surface, and has a message of each refused.
func (n *node) namedSockets(fleet, mark string) (*fixture.Socket, *fixture.AEPWS) {
	socket := n.as(fleet).Socket(n.t, `{"type":"hello","versions":["0.1"],"role":"consumer","identity":{"agent":"`+mark+`"}}`)
	binding := n.dialAEPWS(fleet)
	binding.Say(`{"aep_version":"0.1","id":"x","type":"invalid"}`)
	binding.Want("event.rejected")
	return socket, binding
}

// leaveTraces puts a mark into the sessions, the refusals, the disconnects and the moments.
func (n *node) leaveTraces(fleet, mark string) {
	n.publish(fleet, mark)
	f := n.as(fleet)
	invalid := f.Bearing("POST", "/events", "", `{"aep":"0.1","agent":"`+mark+`"}`, append(f.Auth(), "AEP-Version: 0.1", "Content-Type: application/json")...)
	fixture.WantStatusText(n.t, "an invalid event", f.Do(n.t, "POST", invalid), 400, "")
	socket, _ := n.namedSockets(fleet, mark)
	socket.Say(`{"type":"subscribe","id":"s","filter":{}}`)
	var target string
	poll.Until(n.t, "the consumer is listed", func() bool {
		for _, row := range n.table("consumers").Rows {
			if row.Cells[1] == mark {
				target = row.Key
			}
		}
		return target != ""
	})
	admin := &fixture.Relay{Addr: n.Admin, Token: token("plain")}
	request := admin.Bearing("POST", adminapi.PathActions+adminapi.Disconnect, "", `{"target":"`+target+`"}`,
		append(admin.Auth(), "Content-Type: application/json")...)
	fixture.WantStatusText(n.t, "disconnecting", admin.Do(n.t, "POST", request), 200, mark)
}

func (n *node) adminGet(path string, into any) {
	admin := &fixture.Relay{Addr: n.Admin, Token: token("plain")}
	fixture.NoError(n.t, json.Unmarshal(admin.Get(n.t, path).Body, into))
}

func (n *node) table(id string) adminapi.Table {
	var all adminapi.Tables
	n.adminGet(adminapi.PathTables, &all)
	for _, table := range all.Tables {
		if table.ID == id {
			return table
		}
	}
	n.t.Fatalf("there is no table %s", id)
	return adminapi.Table{}
}

// operatorsView returns the places that keep a fleet's texts.
func (n *node) operatorsView() []string {
	var hour adminapi.Hour
	n.adminGet(adminapi.PathSeries, &hour)
	return []string{fmt.Sprint(hour.Moments), fmt.Sprint(n.table("sessions")), fmt.Sprint(n.table("refusals")), fmt.Sprint(n.table("disconnects"))}
}
