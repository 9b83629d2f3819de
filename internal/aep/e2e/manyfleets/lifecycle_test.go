package manyfleets

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

const (
	audience     = "sluice"
	archiveToken = "archive-0123456789"
)

func TestLifeCycleOfFleetsOnSQLite(t *testing.T) {
	runLifeCycle(t, slow.Size(20, 1000), 1)
}

func TestLifeCycleOfFleetsInACluster(t *testing.T) {
	runLifeCycle(t, slow.Size(60, 1000), 3, "SLUICE_CLUSTER="+natstest.Start(t, 1).URL())
}

// operator runs a deployment for its customers.
type operator struct {
	*deployment
	t      *testing.T
	issuer *issuer

	// What the access file says.
	maxFleets          int
	namespaces, except string // elements of TOML arrays
	tables             string
	revision           int

	staying, leaving []*customer
	archived         func() (map[string][]string, error) // waits for readArchive
}

func runLifeCycle(t *testing.T, fleets, nodes int, settings ...string) {
	// The two further places are for the fleets default and acme.
	o := &operator{t: t, issuer: newIssuer(t), maxFleets: fleets + 2, namespaces: "'tenant-*'"}
	o.deployment = deploy(t, nodes, o.access(), settings...)
	o.addMany(fleets)
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"add a customer", o.addOne},
		{"limit it", o.limit},
		{"start an archive", o.startArchive},
		{"remove customers", o.remove},
		{"read what is left", o.checkOnlyErasedDataIsGone},
	} {
		began := time.Now()
		whileBusy(t, o.staying, step.run)
		t.Logf("%s: %v", step.name, time.Since(began))
		if t.Failed() {
			return
		}
	}
	o.checkUse()
	o.checkArchive()

	o.kill()
	o.start()
	o.checkOnlyErasedDataIsGone()
}

func (o *operator) access() string {
	return fmt.Sprintf("max_fleets = %d\n", o.maxFleets) +
		o.issuer.table(audience) + fmt.Sprintf("namespaces = [%s]\nexcept_namespaces = [%s]\n", o.namespaces, o.except) +
		o.tables + fmt.Sprintf("[[grant]]\nname = 'probe'\nfleet = 'default'\nmay = ['observe']\ntoken = %q\n", o.probeToken())
}

// probeToken works only under the current revision of the access file.
func (o *operator) probeToken() string { return fmt.Sprint("probe-of-revision-", o.revision) }

// apply writes the access file, and waits until every node has reloaded it.
func (o *operator) apply() {
	o.revision++
	o.writeAccess(o.access())
	for n := range o.nodes {
		poll.Until(o.t, "the reload", func() bool {
			time.Sleep(50 * time.Millisecond) // each try is a failed login
			return o.client(n, o.probeToken()).do(http.MethodGet, "/sessions", "").Status == http.StatusOK
		})
	}
}

func (o *operator) agent(node int, fleet string) client {
	return o.client(node, o.issuer.token(fleet, audience))
}

// addMany needs no change to the access file. One customer in a hundred will leave.
func (o *operator) addMany(fleets int) {
	for n := range fleets {
		fleet := fmt.Sprintf("tenant-%04d", n)
		c := newCustomer(o.deployment, n, fleet, o.issuer.token(fleet, audience))
		if n%100 == 7 {
			o.leaving = append(o.leaving, c)
		} else {
			o.staying = append(o.staying, c)
		}
	}
}

// addOne changes the issuer that all customers use, and fills the last place.
func (o *operator) addOne() {
	o.agent(0, "acme").publish("early", http.StatusUnauthorized)
	o.namespaces += ", 'acme'"
	o.apply()
	o.agent(0, "acme").publish("welcome", http.StatusAccepted)
	o.agent(0, "tenant-extra").publish("no-room", http.StatusServiceUnavailable)
}

func (o *operator) limit() {
	o.tables += "[fleet_defaults]\nmax_connections = 10\nevents_per_second = 1000\n" +
		"[fleet.acme]\nmax_connections = 2\nevents_per_second = 1\n"
	o.apply()
	for n := range o.nodes {
		acme := o.agent(n, "acme")
		// A batch passes while the allowance is full. This one uses up that of the next minutes.
		batch := make([]string, 200)
		for i := range batch {
			batch[i] = relaytest.Event{Session: fmt.Sprint("flood-", n), Seq: uint64(i)}.JSON()
		}
		acme.want(http.StatusAccepted, http.MethodPost, "/events", relaytest.NDJSON(batch...))
		acme.publish("too-fast", http.StatusTooManyRequests)

		o.checkConnectionLimit(n, "acme", 2)
		o.checkConnectionLimit(n, o.leaving[0].fleet, 10)
	}
}

func (o *operator) checkConnectionLimit(node int, fleet string, limit int) {
	agent := o.agent(node, fleet)
	for range limit - o.listFleets(node)[fleet].Connections {
		defer agent.follow("").Close()
	}
	agent.want(http.StatusTooManyRequests, http.MethodGet, "/stream", "")
}

func (o *operator) startArchive() {
	o.tables += fmt.Sprintf("[[grant]]\nname = 'archive'\nfleet = '*'\nmay = ['observe']\ntoken = %q\n", archiveToken)
	o.apply()
	archive := o.client(0, archiveToken)
	stream := archive.follow("cursor=start&show_fleet=1")
	o.archived = sync.OnceValues(func() (map[string][]string, error) { return readArchive(stream) })
	go o.archived() // the relay drops a stream that nobody reads (R424)
	archive.publish("from-archive", http.StatusForbidden)
	archive.want(http.StatusForbidden, http.MethodDelete, "/fleets?fleet=acme", "")
}

// remove revokes and erases the leaving customers, and gives their names to new ones.
func (o *operator) remove() {
	for _, c := range o.leaving {
		fixture.NoError(o.t, c.exchange())
		c.checkData(o.client(0, c.token), true)
		o.except += fmt.Sprintf("%q,", c.fleet)
	}
	o.apply()
	for n, c := range o.leaving {
		if block, err := nextEvent(c.reader); err == nil || relaytest.IsTimeout(err) {
			o.t.Fatalf("the reader of %s is still connected: %q, %v", c.fleet, block.Raw, err)
		}
		c.publish("revoked", http.StatusUnauthorized)
		o.client(n, operatorToken).want(http.StatusOK, http.MethodDelete, "/fleets?fleet="+c.fleet, "")
	}
	for n := range o.nodes {
		poll.Until(o.t, "a list without the erased fleets", func() bool {
			listed := o.listFleets(n)
			return !slices.ContainsFunc(o.leaving, func(c *customer) bool { return listed[c.fleet].Fleet != "" })
		})
		o.agent(n, "tenant-extra").publish(fmt.Sprint("room-", n), http.StatusAccepted)
	}

	o.except = ""
	o.maxFleets++
	o.apply()
	for n, c := range o.leaving {
		o.agent(n, c.fleet).publish("next-owner", http.StatusAccepted)
	}
}

func (o *operator) checkOnlyErasedDataIsGone() {
	for n := range o.nodes {
		for _, c := range o.leaving {
			nextOwner := o.agent(n, c.fleet)
			fixture.NoError(o.t, expect(nextOwner.follow("cursor=start"), "next-owner"))
			c.checkData(nextOwner, false)
		}
	}
	for n, c := range o.staying {
		c.checkData(o.client(n, c.token), true)
	}
}

// use is a row of GET /fleets.
type use struct {
	Fleet                                string
	Events, Bytes, Connections, Refusals int
}

func (o *operator) listFleets(node int) map[string]use {
	var list struct{ Fleets []use }
	fixture.NoError(o.t, json.Unmarshal([]byte(o.client(node, operatorToken).get("/fleets")), &list))
	byName := map[string]use{}
	for _, row := range list.Fleets {
		byName[row.Fleet] = row
	}
	return byName
}

// checkUse compares each node's list with its metrics, and their sum with what was sent.
func (o *operator) checkUse() {
	sums := map[string]use{}
	for n, node := range o.nodes {
		page, err := node.Page("/metrics")
		fixture.NoError(o.t, err)
		for fleet, row := range o.listFleets(n) {
			events, err := process.MetricIn(page, fmt.Sprintf("sluice_fleet_events_total{fleet=%q}", fleet))
			if row.Events != int(events) {
				o.t.Fatalf("node %d lists %+v, but the metric is %v: %v", n, row, events, err)
			}
			sum := sums[fleet]
			sum.Events += row.Events
			sum.Bytes += row.Bytes
			sum.Connections += row.Connections
			sum.Refusals += row.Refusals
			sums[fleet] = sum
		}
	}
	for _, c := range o.staying {
		if want := (use{Events: c.sent, Bytes: c.sentBytes, Connections: 1}); sums[c.fleet] != want {
			o.t.Fatalf("%s uses %+v, want %+v", c.fleet, sums[c.fleet], want)
		}
	}
	if got, want := sums["acme"].Refusals, 2*len(o.nodes); got != want {
		o.t.Errorf("acme has %d refusals, want %d", got, want)
	}
}

// readArchive returns each fleet's event IDs, up to the first event of the fleet default.
func readArchive(stream *relaytest.Stream) (map[string][]string, error) {
	archived := map[string][]string{}
	for len(archived["default"]) == 0 {
		block, err := nextEvent(stream)
		if err != nil {
			return nil, err
		}
		var event struct{ ID, SluiceFleet string }
		if json.Unmarshal([]byte(block.Data), &event) != nil || event.SluiceFleet == "" {
			return nil, fmt.Errorf("the archive got %q", block.Raw)
		}
		archived[event.SluiceFleet] = append(archived[event.SluiceFleet], event.ID)
	}
	return archived, nil
}

// checkArchive checks that one stream had all events of those who stay, in order and without a gap.
func (o *operator) checkArchive() {
	o.client(0, operatorToken).publish("last", http.StatusAccepted)
	archived, err := o.archived()
	fixture.NoError(o.t, err)
	for _, c := range o.staying {
		var want []string
		for n := range c.sent {
			want = append(want, c.eventID(n))
		}
		if got := archived[c.fleet]; !slices.Equal(got, want) {
			o.t.Fatalf("%s sent %d events, and the archive has %s", c.fleet, c.sent, strings.Join(got, " "))
		}
	}
}
