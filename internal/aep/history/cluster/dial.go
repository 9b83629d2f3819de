package cluster

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// errMovedOn is the cause of a disconnect after ForceReconnect.
var errMovedOn = errors.New("the node has asked for a new connection")

// dial returns a new client of one of the servers in url.
func (c *connection) dial(url string, more ...nats.Option) (*client, error) {
	next := &client{subjects: map[string]bool{}, denied: map[string]bool{}}
	e := &clientEvents{conn: c, client: next, dialed: make(chan struct{})}
	defer close(e.dialed)
	handlers := []nats.Option{
		nats.CustomReconnectDelay(func(int) time.Duration { return c.backoff.next() }),
		nats.DisconnectErrHandler(e.disconnected),
		nats.ReconnectErrHandler(func(_ *nats.Conn, err error) { c.noteFailure(err) }),
		nats.ReconnectHandler(e.reconnected),
		nats.ClosedHandler(e.closed),
		nats.ErrorHandler(e.reported),
	}
	nc, err := nats.Connect(url, slices.Concat(dialOptions(c.cfg, c.link), handlers, more)...)
	if err != nil {
		return nil, err
	}
	next.Conn = nc
	next.js, err = jetstream.NewWithAPIPrefix(nc, c.cfg.apiPrefix())
	if err != nil {
		nc.Close()
		return nil, err
	}
	next.noteTLSName()
	c.backoff.noteConnected()
	return next, nil
}

// dialOptions returns the options of a client that reconnects until it is closed.
func dialOptions(cfg Config, link *netLink) []nats.Option {
	options := []nats.Option{
		nats.Name("sluice " + cfg.Name),
		nats.UserInfo(cfg.User, cfg.Password),
		nats.Token(cfg.Token),
		nats.MaxReconnects(-1),
		nats.IgnoreAuthErrorAbort(),
		nats.ReconnectBufSize(-1),  // a command must not be sent after its sender gave up
		nats.SetCustomDialer(link), // its connections decide when they are dead
		nats.SkipHostLookup(),      // see dialAny
		nats.PingInterval(pingInterval),
		nats.MaxPingsOutstanding(int(maxRequestTime / pingInterval)),
		nats.FlusherTimeout(0),
		nats.NoCallbacksAfterClientClose(),
	}
	if cfg.CredentialsFile != "" {
		options = append(options, nats.UserCredentials(cfg.CredentialsFile))
	}
	if cfg.CAFile != "" {
		options = append(options, nats.RootCAs(cfg.CAFile))
	}
	if cfg.CertFile != "" || cfg.KeyFile != "" {
		options = append(options, nats.ClientCert(cfg.CertFile, cfg.KeyFile))
	}
	return options
}

// clientEvents has the handlers of one client, which calls them one at a time and in order.
type clientEvents struct {
	// Immutable after construction.
	conn   *connection
	client *client
	dialed chan struct{} // closed once client is complete

	// Owned by the handlers.
	received    uint64 // messages, on the connections that have ended
	lastRefusal string // of a request to the bucket
}

func (e *clientEvents) disconnected(nc *nats.Conn, err error) {
	if nc.IsClosed() { // see closed
		return
	}
	err = cmp.Or(err, errMovedOn)
	e.conn.noteEnd(err)
	before := e.received
	e.received = nc.Stats().InMsgs
	// A client tries the next server without a pause, so only a replacement can wait longer. A
	// connection that has carried messages is worth repeating at once: a node that NATS keeps
	// dropping as a slow consumer gets further each time.
	wasFruitless := e.received == before && !isOwnDrop(err)
	if e.conn.isKept.Load() && (wasFruitless || hasOneTLSName(nc)) {
		nc.Close()
		e.conn.signalTrouble()
	}
}

// isOwnDrop reports whether the node has ended a connection itself.
func isOwnDrop(err error) bool {
	return errors.Is(err, errMovedOn) || errors.Is(err, errQuiet) || errors.Is(err, errUnheard) || errors.Is(err, errGivenUp)
}

// reconnected precedes the refusals of the subscriptions that the client has made again.
func (e *clientEvents) reconnected(nc *nats.Conn) {
	<-e.dialed
	if nc.IsClosed() {
		return
	}
	e.conn.backoff.noteConnected()
	e.conn.log.connected(nc.ConnectedAddr())
	e.client.forgetDenials()
	e.client.noteTLSName()
	e.conn.checkRoom(e.conn.ctx, e.client)
}

func (e *clientEvents) closed(nc *nats.Conn) {
	e.conn.noteEnd(cmp.Or(nc.LastError(), nats.ErrConnectionClosed))
	e.conn.signalTrouble()
}

func (e *clientEvents) reported(_ *nats.Conn, _ *nats.Subscription, err error) {
	subject, isFirst := e.client.noteDenial(err)
	isDenied := func(bucket string) bool {
		return errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), bucket)
	}
	records := e.conn.cfg.Name + recordsSuffix
	switch {
	case isFirst:
		e.conn.log.denied(subject)
	case subject != "": // see isAllowedAgain
	case errors.Is(err, nats.ErrSlowConsumer): // the follower fetches what was dropped
	case err.Error() == e.lastRefusal: // see recheckPermissions
	case isDenied("$KV." + records + "."), isDenied(".KV_" + records):
		e.conn.log.deniedRecords(records)
	default:
		if isDenied(e.conn.cfg.Name + bucketSuffix) {
			e.lastRefusal = err.Error()
		}
		e.conn.log.reported(err)
	}
}
