package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func offlineNodes(id string) *Nodes {
	return &Nodes{id: id, host: "host-" + id, version: "v1", interval: 2 * time.Second, known: make(map[string]*presence)}
}

// round lets one interval pass and then delivers heartbeats of the named nodes.
func (n *Nodes) round(ids ...string) {
	time.Sleep(n.interval)
	for _, id := range ids {
		n.heard(offlineNodes(id).beat(7, offer{}), time.Now())
	}
}

func wantListed(t *testing.T, n *Nodes, want string) {
	t.Helper()
	var ids []string
	for _, node := range n.List() {
		ids = append(ids, node.ID)
	}
	if got := strings.Join(ids, " "); got != want {
		t.Errorf("listed %q, want %q", got, want)
	}
}

// Covers R816.
func TestSilentNodeLeavesTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := offlineNodes("a")
		n.round("recovery")
		n.round("b")
		n.round("b")
		n.heard([]byte("not a heartbeat"), time.Now())
		n.round("a", "b")
		if got, want := n.List()[1], (Node{ID: "b", Host: "host-b", Version: "v1", LastBeat: time.Now(), Reached: 7}); got != want {
			t.Errorf("node %+v, want %+v", got, want)
		}
		for range 3 {
			wantListed(t, n, "a b")
			n.round("a")
		}
		wantListed(t, n, "a")
	})
}

// Covers R814 and R816.
func TestFailoverRefusesRequestsAndKeepsTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := offlineNodes("a")
		wantRefusal := func(want bool) {
			t.Helper()
			if err := n.Check(); (err != nil) != want {
				t.Errorf("Check after %v: %v", n.Silence(), err)
			}
		}
		wantRefusal(true)
		n.round("b", "a")
		for range 3 {
			wantRefusal(false)
			n.round()
		}
		if _, err := n.AskAll(nil); err == nil {
			t.Error("AskAll works without heartbeats")
		}
		n.round("a", "a", "a")
		wantRefusal(false)
		wantListed(t, n, "a b")

		for i := range maxNodes {
			n.heard(offlineNodes(fmt.Sprint(i)).beat(0, offer{}), time.Now())
		}
		wantRefusal(true)
	})
}

// Covers R816.
func TestNodeThatStartsAfterAnOutageListsTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := offlineNodes("a")
		n.round("b", "c", "killed")
		time.Sleep(30 * time.Second)
		n.round("b", "a")
		wantListed(t, n, "a b c killed")
		n.round("a", "b", "c")
		n.round("a")
		wantListed(t, n, "a b c")
	})
}

// Covers R4739.
func TestOnlyAnotherLiveNodesKeysCount(t *testing.T) {
	n, other := offlineNodes("a"), offlineNodes("b")
	f := func(payload []byte, want bool) {
		t.Helper()
		n.heard(payload, time.Now())
		if got := n.OtherHasKeys("https://second"); got != want {
			t.Errorf("after %s: %t", payload, got)
		}
	}
	f(n.beat(0, offer{}, "https://second"), false)
	f(other.beat(0, offer{}, "https://first"), false)
	f(other.beat(0, offer{}, "https://first", "https://second"), true)
	f(other.beat(0, offer{}), false)
	f([]byte(`{"id":"b","keys":"AAAA"}`), false)
	other.leaving.Store(true)
	f(other.beat(0, offer{}, "https://second"), false)
}

// Covers R4739.
func TestANodeKeepsItsKeysThroughAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := offlineNodes("a")
		n.heard(offlineNodes("b").beat(0, offer{}, "issuer"), time.Now())
		time.Sleep(time.Minute)
		for i := range silentBeats + 1 {
			n.round("b", "a") // b is not ready
			if got := n.OtherHasKeys("issuer"); got != (i < silentBeats) {
				t.Errorf("at heartbeat %d after the outage: %t", i, got)
			}
		}
	})
}
