package aepwsclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// DefaultSource is the source of lines without one.
	DefaultSource = "sluice-agent-emit"

	// A transport.Window bounds the unacknowledged lines by time, and these bound their
	// memory. One line alone may exceed the byte limit.
	windowLines = 16384
	windowBytes = 16 << 20
	// ackTimeout is how long to wait for the next acknowledgement while any is
	// outstanding, and the relay receives no more bytes.
	ackTimeout = 30 * time.Second
	// A line with a retryable rejection is sent lineTries times, over at least
	// half a minute.
	lineTries = 10
	firstWait = 100 * time.Millisecond
	maxWait   = 10 * time.Second
	// rateWait is the pause after a rate limit rejects a line.
	rateWait = 250 * time.Millisecond
	// recentLines is how many best_effort lines are remembered, to map a rejection
	// to its line number.
	recentLines = 1024
)

// ErrInput means that the input could not be read to its end.
var ErrInput = errors.New("cannot read the input")

// PublishOptions say how lines are published. Immutable while Publish runs.
type PublishOptions struct {
	Peer
	Source string     // of lines without one; "" is DefaultSource
	Mode   aepws.Mode // of lines without a delivery; ModeAbsent: none
	// Stop ends the input when it is closed: what was read is still sent.
	Stop <-chan struct{}
	// Refused is called for each rejected line, with a reason that is safe for a
	// terminal. Notice reports delays. Calls are sequential and block the sending.
	Refused func(line int64, reason string)
	Notice  func(Notice)

	ackWait time.Duration // ackTimeout, for tests
}

// PublishStats counts what Publish did.
type PublishStats struct {
	Acknowledged int64 // lines that the relay stored durably (B55)
	BestEffort   int64 // lines that were sent and get no answer
	Unsure       int64 // of these, those whose connection was lost
	Refused      int64 // lines rejected
	Bytes        int64 // bytes sent, not counting retries
	Retries      int64 // lines resent
}

// pendingLine is one line that is sent until it has an answer.
type pendingLine struct {
	line     int64
	id       string
	text     []byte
	needsAck bool      // the relay acknowledges it (B55)
	sent     time.Time // the last time; zero if never
	tries    int       // retryable rejections so far
}

// publisher is one run of Publish. One goroutine uses it.
type publisher struct {
	o      PublishOptions
	stats  PublishStats
	link   *client.Reconnector
	filler filler
	// patience grows until all lines are answered.
	patience transport.Patience

	lines   <-chan []line
	drained bool  // the input has ended
	input   error // of the input

	queue []*pendingLine  // to be sent, the oldest first
	out   []*pendingLine  // sent, without an answer, the oldest first
	bytes int             // of out
	ids   map[string]bool // of out
	later time.Time       // do not send before this time
	// oneAtATime sends one line at a time, to find the one that exceeds the relay's
	// limit (B14). It lasts until the lines that were in flight are resolved.
	oneAtATime bool

	// Per connection.
	s      *connection
	window transport.Window[struct{}] // its Limit applies to out
	heard  time.Time                  // time of the last reply, or when none was outstanding
	unsure int64                      // best_effort lines sent
	recent map[string]int64
	order  []string // ids in recent, the oldest first
}

// Publish sends each line of r and waits for all acknowledgements and
// rejections. It ends early with a *client.Refusal, ErrReplaced, ErrInput or
// ctx's error. The stats are valid even then.
//
// r is read by a goroutine of its own. If Publish ends early and r blocks in a
// Read, that goroutine lives until the Read returns.
func Publish(ctx context.Context, r io.Reader, o PublishOptions) (PublishStats, error) {
	o.Peer = o.withDefaults()
	o.answers = windowLines
	o.Source = cmp.Or(o.Source, DefaultSource)
	o.ackWait = cmp.Or(o.ackWait, ackTimeout)
	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	lines := make(chan []line)
	go readLines(reading, r, lines)
	p := &publisher{o: o, lines: lines}
	p.link = client.NewReconnector(o.pause, func(k Kind, reason string) { o.Notice(Notice{Kind: k, Text: reason}) })
	p.filler = filler{source: o.Source, mode: o.Mode, ids: aepws.NewIDs()}
	for first := true; ; first = false {
		if !first && !p.await(ctx) {
			return p.stats, p.result(ctx)
		}
		done, err := p.connection(ctx)
		switch {
		case done:
			return p.stats, p.result(ctx)
		case ctx.Err() != nil:
			return p.stats, ctx.Err()
		case final(err):
			return p.stats, err
		}
		if err := p.link.Wait(ctx, err); err != nil {
			return p.stats, err
		}
	}
}

// await waits for a line to send and reports whether there is one. This avoids
// waiting for a relay that is no longer needed.
func (p *publisher) await(ctx context.Context) bool {
	for len(p.queue)+len(p.out) == 0 && !p.drained {
		select {
		case group, open := <-p.lines:
			p.acceptGroup(group, open)
		case <-p.o.Stop:
			p.drained = true
		case <-ctx.Done():
			return false
		}
	}
	return len(p.queue)+len(p.out) > 0
}

// result returns the error of a finished or cancelled Publish.
func (p *publisher) result(ctx context.Context) error {
	switch {
	case p.input != nil:
		return fmt.Errorf("%w: %w", ErrInput, p.input)
	case p.drained:
		return nil
	}
	return ctx.Err()
}

// connection publishes over one connection. done reports that nothing remains
// to be sent or acknowledged.
func (p *publisher) connection(ctx context.Context) (done bool, err error) {
	s, err := p.o.begin(ctx)
	if err != nil {
		return false, err
	}
	defer s.end()
	if p.link.Connected() {
		p.o.Notice(Notice{Kind: Connected})
	}
	p.s = s
	p.window = transport.NewWindow[struct{}](1)
	p.heard = time.Now()
	p.unsure = 0
	p.recent, p.order = map[string]int64{}, nil
	p.requeue()
	done, err = p.drive(ctx)
	if done {
		// After a graceful close the relay has processed everything sent.
		if s.closeGracefully(p.listen) {
			p.unsure = 0
		}
	}
	if p.unsure > 0 {
		p.stats.Unsure += p.unsure
		p.o.Notice(Notice{Kind: Unsure, Count: p.unsure})
	}
	if closed, ok := errors.AsType[*client.Closed](err); ok && closed.Code == websocket.StatusMessageTooBig {
		p.tooBig(closed.Reason)
	}
	return done, err
}

// requeue moves unacknowledged lines to the front of the queue, in order.
func (p *publisher) requeue() {
	if n := len(p.out); n > 0 {
		p.o.Notice(Notice{Kind: Again, Count: int64(n)})
	}
	p.queue = append(p.out, p.queue...)
	slices.SortFunc(p.queue, byLine)
	p.out, p.bytes = nil, 0
	p.ids = map[string]bool{}
}

func byLine(a, b *pendingLine) int { return cmp.Compare(a.line, b.line) }

// tooBig looks for the line that made the relay close the connection. If only
// one was in flight it is the culprit, unless a best_effort line preceded it.
func (p *publisher) tooBig(reason string) {
	if p.oneAtATime && len(p.out) == 1 && p.unsure == 0 {
		p.refuse(p.settle(0), client.Join("longer than the relay takes", reason))
	}
	p.oneAtATime = true
}
