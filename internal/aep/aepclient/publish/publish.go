package publish

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// Defaults of Options.
const (
	// DefaultBatchLines is the contract's default of AEP_MAX_BATCH.
	DefaultBatchLines = 10_000
	// DefaultBatchBytes keeps a request well below the default of AEP_MAX_BODY.
	DefaultBatchBytes = 4 << 20
	// DefaultLineBytes is the contract's default of AEP_MAX_BODY.
	DefaultLineBytes = 16 << 20
	// DefaultLinger is how long after the start of a request the next, incomplete batch is sent.
	DefaultLinger = 200 * time.Millisecond
)

// Errors of Run and Command.
var (
	// ErrFinal means that retrying cannot succeed.
	ErrFinal = errors.New("refused")
	// ErrGaveUp means that the relay accepted nothing for Options.Timeout.
	ErrGaveUp = errors.New("gave up")
	// ErrRefusedLine means that a line was refused and Options.Strict is set.
	ErrRefusedLine = errors.New("stopped at a refused event")
	// ErrInput means that the input could not be read to its end.
	ErrInput = errors.New("cannot read the input")
)

// Refusal describes a line that was not accepted.
type Refusal struct {
	Line   int64  // in the input, from 1; 0 if it is not known
	Reason string // safe for a terminal
}

// Stats is what Run has done.
type Stats struct {
	Events   int64 // lines accepted
	Refused  int64 // lines refused
	Bytes    int64 // bytes of the accepted lines
	Requests int64 // requests, or batches sent over a WebSocket
	Retries  int64 // of these, the ones that were sent before
}

// Options say how Run sends. The zero value of a field is its default.
type Options struct {
	BatchLines int // maximum lines per request
	BatchBytes int // maximum bytes per request; a single line may exceed it
	LineBytes  int // longer lines are refused locally

	// Linger is how long an incomplete batch waits over HTTP, from its first line.
	// The default is DefaultLinger from the start of the previous request, so a
	// line after a pause goes at once.
	Linger time.Duration
	// Timeout ends Run when the relay has accepted nothing for this long; 0 means
	// never.
	Timeout time.Duration
	// Strict ends Run at the first refused line. All earlier lines are accepted;
	// over a WebSocket some later ones may be too.
	Strict bool
	// Stop ends the input when it is closed: what was read is still sent.
	Stop <-chan struct{}
	// Socket sends over a WebSocket, which claims the sessions; nil is HTTP.
	Socket *Socket
	// Redirects makes Run follow redirects. By default they are refusals.
	Redirects bool
	// Wait, if set, replaces the back-off, its notices and Timeout. It is called
	// after each failed attempt and returns nil to retry, or the error for Run.
	Wait func(ctx context.Context, failure error) error
	// Patience, if set, lasts from one call of Run to the next, for a caller that reconnects by itself.
	Patience *Patience

	// Refused gets each refused line, Notice a sentence when an outage starts or
	// ends or a rate limit slows a WebSocket, and Progress the input bytes completed
	// since its last call. They may be nil. They are called one at a time and block
	// sending.
	Refused  func(Refusal)
	Notice   func(string)
	Progress func(bytes int64)
	// Warning, if set, gets the first line whose time is not RFC 3339.
	Warning func(line int64, text string)
	// Totals, if set, gets the statistics so far after each batch, and over a
	// WebSocket after each confirmed part of one.
	Totals func(Stats)
	// Settled, if set, then gets the number of the last line sent. That line and all
	// earlier ones are accepted or refused.
	Settled func(line int64)
}

func (o Options) withDefaults() Options {
	setDefault(&o.BatchLines, DefaultBatchLines)
	setDefault(&o.BatchBytes, DefaultBatchBytes)
	setDefault(&o.LineBytes, DefaultLineBytes)
	if o.Patience == nil {
		o.Patience = new(Patience)
	}
	if o.Refused == nil {
		o.Refused = func(Refusal) {}
	}
	if o.Notice == nil {
		o.Notice = func(string) {}
	}
	if o.Progress == nil {
		o.Progress = func(int64) {}
	}
	return o
}

// limits returns the bounds of a batch.
func (o Options) limits() limits {
	l := limits{lines: o.BatchLines, bytes: o.BatchBytes, lineBytes: o.LineBytes, linger: o.Linger}
	switch {
	case o.Socket != nil:
		// A ping costs little, so nothing is gained by waiting.
		l.linger = 0
		l.lines = min(l.lines, socketBatchLines)
		l.bytes = min(l.bytes, socketBatchBytes)
	case o.Linger <= 0:
		l.linger = DefaultLinger
		l.prompt = true
	}
	return l
}

func setDefault(v *int, to int) {
	if *v <= 0 {
		*v = to
	}
}

// Run sends each record of r, and returns when all are accepted or refused. It
// ends early with ErrFinal, ErrGaveUp, ErrRefusedLine, ErrInput, or the error
// of ctx or Options.Wait. The Stats are always valid.
//
// r is read by a goroutine of its own. If Run ends early and r blocks in a
// Read, that goroutine lives until the Read returns: the caller closes r.
func Run(ctx context.Context, relay *client.Relay, r io.Reader, o Options) (Stats, error) {
	o = o.withDefaults()
	f := newFeed(o.limits())
	f.checkTimes = o.Warning != nil
	if o.Socket != nil && o.Socket.JustInTime {
		f.allow(minReadBytes)
	}
	defer f.stop()
	defer context.AfterFunc(ctx, f.stop)()
	if o.Stop != nil {
		done := make(chan struct{})
		defer close(done)
		go func() {
			select {
			case <-o.Stop:
				f.end()
			case <-done:
			}
		}()
	}
	go f.read(r)
	if !o.Redirects {
		relay = relay.WithoutRedirects()
	}
	s := sender{relay: relay, o: o, feed: f, outage: newOutage(o.Timeout, o.Notice)}
	if o.Wait == nil {
		s.o.Wait = s.outage.wait
	}
	if o.Socket != nil {
		return s.overSocket(ctx)
	}
	return s.byPost(ctx)
}

// sender is the state of one call of Run. One goroutine uses it.
type sender struct {
	relay  *client.Relay
	o      Options
	feed   *feed
	outage outage
	stats  Stats

	tolerance client.Tolerance
}

// tolerate turns the final error of a request or handshake into an outage if it may pass (R3323).
func (s *sender) tolerate(err error) error {
	if final, ok := errors.AsType[finalError](err); ok && s.tolerance.Outlasts(s.relay, final.error) {
		return final.error
	}
	return err
}

// finish reports a completed batch and recycles it.
func (s *sender) finish(b *batch) {
	if b.warning != "" {
		s.o.Warning(b.warningLine, b.warning)
	}
	s.o.Progress(b.input)
	s.reportSettled(b.lines)
	s.feed.recycle(b)
}

// reportSettled reports that these lines and all earlier ones are accepted or refused.
func (s *sender) reportSettled(lines []line) {
	if s.o.Totals != nil {
		s.o.Totals(s.stats)
	}
	if s.o.Settled != nil && len(lines) > 0 {
		s.o.Settled(lines[len(lines)-1].number)
	}
}

func (s *sender) refuse(r Refusal) {
	s.stats.Refused++
	s.o.Refused(r)
}

// strict returns the error that a refusal ends Run with, or nil.
func (s *sender) strict(r Refusal) error {
	if !s.o.Strict {
		return nil
	}
	return fmt.Errorf("%w, line %d", ErrRefusedLine, r.Line)
}

// refuseUnsent reports the lines of a batch that were refused locally.
func (s *sender) refuseUnsent(b *batch) error {
	var err error
	for _, r := range b.refused {
		s.refuse(r)
		if err == nil {
			err = s.strict(r)
		}
	}
	b.refused = nil
	return err
}

// inputError wraps a non-nil err in ErrInput.
func inputError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrInput, err)
}
