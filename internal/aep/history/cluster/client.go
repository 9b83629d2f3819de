package cluster

import (
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	// Republished messages beyond these limits are dropped and fetched later.
	maxLiveMessages = 8192
	maxLiveBytes    = 32 << 20
)

// deniedSubscription matches how a server refuses a subscription, or drops it at a reload.
var deniedSubscription = regexp.MustCompile(`Permissions Violation for Subscription to "(\S+)"`)

// client is one client of nats.go, and what NATS has done with its lasting subscriptions.
//
// A node has five: for live messages, for other nodes' requests, for their leaving, for the
// receipts of atomic batches, and the client's own for the answers to all requests. With kept questions,
// it has a sixth for their records. NATS forgets one that it has refused, and the client makes it
// again only when it reconnects.
type client struct {
	// Immutable once it is current.
	*nats.Conn
	js                jetstream.JetStream
	earlierReconnects uint64 // of the clients before it, and one for each replacement

	// Atomic.
	live      atomic.Pointer[nats.Subscription] // nil unless Follow runs; calls on nil fail
	tlsName   atomic.Pointer[string]            // see noteTLSName
	lacksRoom atomic.Bool                       // a limit may have refused a lasting subscription

	mu sync.Mutex
	// Guarded by mu.
	subjects map[string]bool // of the lasting subscriptions, except the client's own
	denied   map[string]bool // those of all that lack permission, since it last connected
}

func (c *client) subscribe(subject string, handle nats.MsgHandler) error {
	c.noteLasting(subject)
	_, err := c.Subscribe(subject, handle)
	return err
}

// subscribeLive does nothing if the client is closed.
func (c *client) subscribeLive(subject string) {
	c.noteLasting(subject)
	live, err := c.SubscribeSync(subject)
	if err == nil && live.SetPendingLimits(maxLiveMessages, maxLiveBytes) == nil {
		c.live.Store(live)
	}
}

func (c *client) noteLasting(subject string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.subjects[subject] = true
}

// noteDenial takes any error that NATS reports. If that denies a lasting subscription, it returns
// the subject, and whether it is the first denial on this connection.
func (c *client) noteDenial(err error) (subject string, isFirst bool) {
	match := deniedSubscription.FindStringSubmatch(err.Error())
	if match == nil {
		return "", false
	}
	subject = match[1]
	isForAllAnswers := strings.HasPrefix(subject, nats.InboxPrefix) && strings.HasSuffix(subject, ".*")
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.subjects[subject] && !isForAllAnswers {
		return "", false
	}
	isFirst = !c.denied[subject]
	c.denied[subject] = true
	return subject, isFirst
}

func (c *client) forgetDenials() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.denied)
}

func (c *client) deniedSubjects() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.denied))
}

// isAtLimit reports whether a limit on subscriptions has refused any that the client has just
// made, or leaves no room for the answer to a heartbeat. Such a refusal names no subject. But if
// there was one, a further subscription is refused too, and that is then the last error.
func (c *client) isAtLimit(ctx context.Context) (bool, error) {
	if err := c.probe(permission{verb: subscribeTo, subject: c.NewInbox()}); err != nil {
		return false, err
	}
	ctx, cancel := c.awaitAnswer(ctx, requestTimeout)
	defer cancel()
	if err := c.FlushWithContext(ctx); err != nil {
		return false, err
	}
	return errors.Is(c.LastError(), nats.ErrMaxSubscriptionsExceeded), nil
}
