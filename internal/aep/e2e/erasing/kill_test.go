package erasing

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R3540, R3542, R3544, R3574, R3575.
func TestAKillDuringTheRequestLeavesAllOrNothing(t *testing.T) {
	t.Parallel()
	checkKills(t, newNode(t, withHistory).start(program), 6)
}

// Covers R3540, R3542, R3545, R3574, R3575.
func TestAKillDuringTheRequestLeavesAllOrNothingInCluster(t *testing.T) {
	t.Parallel()
	cluster := "SLUICE_CLUSTER=" + natstest.Start(t, 1).URL()
	checkKills(t, newNode(t, withHistory, cluster).start(program), 3)
}

// checkKills interrupts so many erasures, at moments that are spread over the request.
func checkKills(t *testing.T, n *node, kills int) {
	n.publish("stays", otherMark)
	otherDevice := n.fillOwnFiles("stays", otherMark)
	n.fillAcme()
	began := time.Now()
	n.wantErased()
	took := time.Since(began)

	for round := range kills {
		// The marker comes early in the request, so most kills do too.
		part := (float64(round) + rand.Float64()) / float64(kills)
		delay := time.Duration(part * part * float64(took))
		device := n.fillAcme()
		if round%2 == 1 {
			fixture.NoError(t, n.Stop()) // which puts the fleet into a checkpoint
			n.start(program)
		}
		confirmed := n.killWhileErasing(delay)
		n.start(program)
		whole := bytes.Contains(n.as("acme").Get(t, "/sessions").Body, []byte(formerMark))
		t.Logf("killed after %v of about %v: confirmed %t, whole %t", delay, took, confirmed, whole)
		if whole && confirmed {
			t.Fatal("a confirmed erasure was lost")
		}
		if whole {
			n.wantWhole(device, otherDevice)
		} else {
			n.wantGone(device, otherDevice)
			n.awaitCleanFiles(device)
		}
		n.wantErased()
		n.wantGone(device, otherDevice)
		n.awaitCleanFiles(device)
		n.wantErased() // removes the probe of wantNoAEPWS
	}
}

// fillAcme stores something of each kind, and returns the device's registration.
func (n *node) fillAcme() (device string) {
	n.t.Helper()
	n.publish("acme", formerMark)
	return n.fillOwnFiles("acme", formerMark)
}

func (n *node) wantErased() {
	n.t.Helper()
	fixture.WantStatusText(n.t, "erasing", n.do("plain", "DELETE /fleets?fleet=acme", ""), 200, "")
}

// killWhileErasing kills the relay that long after sending the request, and reports whether
// the relay had confirmed the erasure.
func (n *node) killWhileErasing(delay time.Duration) (confirmed bool) {
	n.t.Helper()
	c, err := relaytest.Dial(n.Addr)
	fixture.NoError(n.t, err)
	defer c.Close()
	f := n.as("plain")
	fixture.NoError(n.t, c.SendString(f.Bearing("DELETE", "/fleets?fleet=acme", "", "", f.Auth()...)))
	time.Sleep(delay)
	n.Kill()
	r, err := c.ReadResponse("DELETE", poll.Patience)
	if err != nil {
		return false
	}
	fixture.WantStatusText(n.t, "erasing", r, 200, "")
	return true
}

func (n *node) wantWhole(device, otherDevice string) {
	n.t.Helper()
	n.wantMarks("acme", formerMark)
	n.wantMarks("plain", formerMark, otherMark)
	n.wantStored("acme", formerMark)
	n.wantDevice("acme", device, 200)
	n.wantOtherFleet(otherDevice)
}

func (n *node) wantGone(device, otherDevice string) {
	n.t.Helper()
	n.wantMarks("acme")
	n.wantMarks("plain", otherMark)
	n.wantNoAEPWS("acme")
	n.wantDevice("acme", device, 400)
	n.wantOtherFleet(otherDevice)
}

func (n *node) wantOtherFleet(device string) {
	n.t.Helper()
	n.wantMarks("stays", otherMark)
	n.wantStored("stays", otherMark)
	if !slices.Contains(n.filesWith(fixture.Submatch(n.t, `"auth":"([^"]+)"`, device)), "devices.json") {
		n.t.Fatal("the other fleet's device is lost")
	}
}

// wantStored checks that a fleet has each event of publish and fillOwnFiles, and counts it once.
func (n *node) wantStored(fleet, mark string) {
	n.t.Helper()
	if body := n.as(fleet).Get(n.t, "/stream?live=0&since=1h").Body; bytes.Count(body, []byte(mark+"-text")) != 2 {
		n.t.Fatalf("%s reads %s\nwant two events", fleet, body)
	}
	fixture.WantStatusText(n.t, "the totals of "+fleet, n.as(fleet).Get(n.t, "/usage?by=project"), 200, ":2400")
	n.wantAEPWS(fleet, mark)
}

// wantNoAEPWS checks that a fleet's replay begins with an event that is stored now.
func (n *node) wantNoAEPWS(fleet string) {
	n.t.Helper()
	w := n.dialAEPWS(fleet)
	defer w.Close()
	w.Say(fixture.AEPWSDomain("agent:a", "probe"))
	w.Want("event.acknowledged")
	n.wantAEPWS(fleet, "probe")
}

// Covers R3574.
func TestErasingRemovesTheDevicesThatAKilledSaveHasLeft(t *testing.T) {
	t.Parallel()
	n := newNode(t, withHistory).start(program)
	device := n.fillAcme()
	n.Kill()
	path := filepath.Join(n.dir, "devices.json")
	devices, err := os.ReadFile(path)
	fixture.NoError(t, err)
	fixture.NoError(t, os.WriteFile(path+".123.new", devices, 0o600)) // as before a save's rename
	n.start(program).wantErased()
	if left := n.filesWith(fixture.Submatch(t, `"auth":"([^"]+)"`, device)); len(left) > 0 {
		t.Errorf("the device is still in %v", left)
	}
}
