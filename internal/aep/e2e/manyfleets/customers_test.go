package manyfleets

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// customer is a fleet with a publisher and a reader. Each has one connection for its
// whole life, and in a cluster they use different nodes.
type customer struct {
	client
	fleet     string
	publisher *relaytest.Conn
	reader    *relaytest.Stream
	sent      int
	sentBytes int
}

func (c *customer) eventID(n int) string { return fmt.Sprintf("%s.%d", c.fleet, n) }

// project is the name under which the customer's usage is counted.
func (c *customer) project() string { return c.fleet + "-project" }

// exchange publishes an event with usage, which must be the next that the reader gets.
func (c *customer) exchange() error {
	id := c.eventID(c.sent)
	event := relaytest.Event{
		ID: id, Type: "run.finished", Session: "job", Seq: uint64(c.sent), Run: id,
		Extra: `"sluiceproject":"` + c.project() + `"`, Data: `{"gen_ai.usage.input_tokens":1}`,
	}.JSON()
	if err := c.publisher.SendString(c.request(http.MethodPost, "/events", event)); err != nil {
		return fmt.Errorf("publish %s: %w", id, err)
	}
	response, err := c.publisher.ReadResponse(http.MethodPost, poll.Patience)
	if err != nil {
		return fmt.Errorf("publish %s: %w", id, err)
	}
	if response.Status != http.StatusAccepted {
		return fmt.Errorf("publish %s: %d %s", id, response.Status, response.Body)
	}
	c.sent++
	c.sentBytes += len(event)
	return expect(c.reader, id)
}

// checkData checks whether a node has the customer's events, session and totals. It
// waits, because a node may be behind the one that acknowledged a change.
func (c *customer) checkData(node client, want bool) {
	node.tb.Helper()
	poll.NoError(node.tb, func() error {
		for _, target := range []string{"/stream?cursor=start&live=0", "/sessions", "/usage?by=project"} {
			if got := node.get(target); strings.Contains(got, c.project()) != want {
				return fmt.Errorf("%s has data of %s: %t, want %t\n%s", target, c.fleet, !want, want, got)
			}
		}
		return nil
	})
}

// whileBusy runs step while the customers take turns to exchange events. Afterwards each
// exchanges one more, which shows that it is still connected and has missed nothing.
func whileBusy(t *testing.T, customers []*customer, step func()) {
	t.Helper()
	const workers = 4
	var running sync.WaitGroup
	defer running.Wait()
	done := make(chan struct{})
	defer close(done)
	for w := range workers {
		own := customers[w*len(customers)/workers : (w+1)*len(customers)/workers]
		running.Go(func() {
			if err := keepBusy(own, done); err != nil {
				t.Error(err)
			}
		})
	}
	step()
}

func keepBusy(customers []*customer, done <-chan struct{}) error {
	for turn, left := 0, len(customers); left > 0; turn++ {
		select {
		case <-done:
			left--
		case <-time.After(25 * time.Millisecond):
		}
		if err := customers[turn%len(customers)].exchange(); err != nil {
			return err
		}
	}
	return nil
}

// newCustomer connects to node n and the next, and exchanges a first event.
func newCustomer(d *deployment, n int, fleet, token string) *customer {
	d.tb.Helper()
	c := &customer{client: d.client(n, token), fleet: fleet}
	c.reader = d.client(n+1, token).follow("cursor=start")
	c.publisher = c.dial()
	fixture.NoError(d.tb, c.exchange())
	return c
}
