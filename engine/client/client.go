package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"net/url"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// Options configures a Client. The zero value uses the environment or the saved login.
type Options struct {
	// URL is the relay's address. It defaults to SLUICE_URL, the invitation's or the
	// saved login's, or http://127.0.0.1:8787.
	URL string
	// Token is a token or an invitation. It defaults to AEP_TOKEN, the file
	// AEP_TOKEN_FILE, or the saved login for the address.
	Token string
	// TokenFunc replaces Token. It is called for each connection or request, and before a
	// signed token expires. While its token is empty or refused, events stay queued.
	TokenFunc func(context.Context) (string, error)
	// Agent names this program in its events. The default is "client".
	Agent string
	// Commands has a handler for each type of command that the sessions accept.
	// Handlers run one at a time, and once however often a command is retried. An
	// error rejects the command. The context ends with Close.
	Commands map[string]func(context.Context, Command) error
	// OnProblem gets what no call is waiting for: the start of an outage, a refused
	// event, a backlog behind a slow link or a rate limit, usage that would not count, or
	// a handler's panic. It runs on a goroutine of its own, one call at a time, so it may
	// block. Its panic is logged. The default is slog.Warn.
	OnProblem func(error)
	// MaxPending bounds the bytes of unconfirmed events. The default is 8 MiB.
	MaxPending int
	// FailWhenFull makes a call fail at once with [KindFull] if the queue has no room.
	// By default each call waits for up to Timeout, so an outage slows the program down.
	// [ReplyWriter.Pipe] waits in either case.
	FailWhenFull bool
	// Timeout is how long a call waits for a relay that makes no progress: that confirms
	// no event, and receives or sends no more of a long one. The default is 30 s.
	Timeout time.Duration
	// Heartbeat is how often the relay shows that an idle connection is alive. After
	// two and a half intervals of silence, the client reconnects. The default is 5 s,
	// and the relay keeps it between 1 s and 25 s.
	Heartbeat time.Duration
}

// Client is a link to one relay.
type Client struct {
	// Immutable after construction.
	options  Options
	relay    *relay
	host     string
	source   string
	idPrefix string
	life     context.Context // ends when Close begins
	end      context.CancelFunc
	wake     chan struct{} // the link has something to write
	inbox    chan job
	problems *problems

	// Guarded by mu.
	mu sync.Mutex
	queue
	sessions
	questions map[string]*question      // the open ones, by id
	asking    map[string][]*question    // the same, by their session's name
	runs      map[string][]*Run         // the open ones, by their session's name
	writers   map[string][]*ReplyWriter // the open ones, by their session's name
	joining   map[string][]*ReplyWriter // those with waiting text, the oldest text first
	acks      memory[*[]byte]           // an acknowledgement is nil while its handler runs
	stopLink  func()                    // nil until the first event
	handled   chan struct{}             // closed when no handler runs any more

	// Atomic.
	ids           atomic.Uint64
	warnedOfUsage atomic.Bool
}

// Connect chooses the relay's address and token. It does not use the network: the
// first event, command or read does. Call [Client.Close] when done.
func Connect(o Options) (*Client, error) {
	if o.MaxPending < 0 || o.Timeout < 0 || o.Heartbeat < 0 {
		return nil, usage("MaxPending, Timeout and Heartbeat cannot be negative")
	}
	o.Agent = cmp.Or(o.Agent, "client")
	o.MaxPending = cmp.Or(o.MaxPending, 8<<20)
	o.Timeout = cmp.Or(o.Timeout, 30*time.Second)
	o.Heartbeat = max(cmp.Or(o.Heartbeat, 5*time.Second), time.Millisecond)
	o.Commands = maps.Clone(o.Commands)
	for typ, handler := range o.Commands {
		if !isCommand(typ) || handler == nil {
			return nil, usage("%q is not a command, or has no handler", typ)
		}
	}
	if o.OnProblem == nil {
		o.OnProblem = logProblem
	}
	r, err := chooseRelay(o)
	if err != nil {
		return nil, err
	}
	host, _ := os.Hostname() // empty after an error
	c := &Client{
		options: o, relay: r, host: cmp.Or(host, "localhost"), idPrefix: rand.Text()[:16] + "-",
		wake: make(chan struct{}, 1), inbox: make(chan job, maxWaitingCommands),
		queue:     queue{changed: make(chan struct{}), flushes: map[*waiter]struct{}{}},
		questions: map[string]*question{}, asking: map[string][]*question{}, runs: map[string][]*Run{},
		writers: map[string][]*ReplyWriter{}, joining: map[string][]*ReplyWriter{},
		problems: &problems{callback: o.OnProblem}, acks: memory[*[]byte]{limit: maxRememberedCommands},
	}
	c.source = "aep://" + url.PathEscape(c.host) + "/agent/" + url.PathEscape(o.Agent)
	c.life, c.end = context.WithCancel(context.Background())
	return c, nil
}

// Close ends open replies, questions, runs, reads and commands, flushes and disconnects. Of a
// question with a key it ends only the wait.
// It releases everything even if it returns the error of [Client.Flush]. A context
// that has ended prevents the flush; see [context.WithoutCancel]. A second call does
// nothing.
func (c *Client) Close(ctx context.Context) error {
	c.mu.Lock()
	if c.life.Err() != nil {
		c.mu.Unlock()
		return nil
	}
	c.end()
	defer c.problems.finish()
	defer c.relay.pool.CloseIdleConnections()
	for name := range c.writers {
		c.abortLocked(name, func(*ReplyWriter) bool { return true })
	}
	dismissLocked(c.questionsLocked(), nil, withdrawn("the client was closed"))
	for _, runs := range c.runs {
		for _, r := range slices.Clone(runs) {
			r.shutDownLocked("the client was closed")
		}
	}
	stopLink := c.stopLink
	c.mu.Unlock()
	if stopLink == nil {
		return nil
	}
	// A handler often makes its program exit, and its acknowledgement should still go
	// out. The wait is short because the handler itself may be the caller.
	select {
	case <-c.handled:
	case <-time.After(time.Second):
	}
	err := c.flush(ctx)
	c.fail(errClosed)
	stopLink()
	return err
}

func (c *Client) newID() string { return c.idPrefix + strconv.FormatUint(c.ids.Add(1), 36) }

func (c *Client) identity() object { return object{"agent": c.options.Agent, "instance": c.host} }

// untilClose returns a context that also ends with Close, with the cause errClosed.
func (c *Client) untilClose(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(c.life, func() { cancel(errClosed) })
	return ctx, func(cause error) {
		stop()
		cancel(cause)
	}
}
