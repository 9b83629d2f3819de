package follow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// maxTries bounds consecutive attempts without progress under Options.Once.
const maxTries = 5

// follower is one run of Follow. Its goroutine owns all fields; the reading
// goroutine uses only o and offers, which do not change while it runs.
type follower struct {
	o      Options
	sink   Sink
	memory *memory
	link   *client.Reconnector
	scan   aep.Scanner
	buf    []byte

	fleetSink FleetSink // nil unless the sink is one

	offers    offers
	tolerance client.Tolerance
	early     *dialing // the first attempt's socket, until a request takes it

	cursor string  // where to resume; "" before the first one
	start  request // that took the cursor from which Options.From goes on live

	positions  positions
	byPosition bool      // events were read without a cursor, possibly in another run
	fromLimit  int       // positions per request
	alive      time.Time // see state.Alive

	boot         string  // the relay's last boot ID
	bootFromFile bool    // boot came from the state file
	newBoot      *Notice // explains a gap that follows a change of boot
	restarted    bool    // all that the relay holds is newer than the positions

	notBefore time.Time // of Options.NotBefore, Options.Since or the state file
	dated     bool      // the start was not a cursor, so events' times are compared with notBefore
	saidOld   time.Time // of the last Old notice
	caughtUp  mark      // see state.CaughtUp
	inherited bool      // see state.Inherited

	up, progress  bool // in this attempt the relay accepted a request; something was new
	wasUp         bool // in any attempt
	unflushed     bool
	dirty         bool // the state file is out of date
	saidForgotten bool

	hasSavedCursor bool // the state file has a cursor
}

// markingSink wraps the sink's errors in client.SinkError.
type markingSink struct{ Sink }

func (g markingSink) Event(text []byte) error {
	if err := g.Sink.Event(text); err != nil {
		return client.SinkError{Err: err}
	}
	return nil
}

func (g markingSink) Flush() error {
	if err := g.Sink.Flush(); err != nil {
		return client.SinkError{Err: err}
	}
	return nil
}

// Follow delivers a relay's events to sink until ctx ends or, with Once, the
// replay ends, and then returns nil. It reconnects indefinitely. The error is
// the sink's own, ErrOptions, ErrState, ErrTooLong, ErrOldRelay, a *client.Refusal
// or, with Once, ErrGaveUp.
func Follow(ctx context.Context, o Options, sink Sink) error {
	if err := o.resolve(); err != nil {
		return err
	}
	f := &follower{o: o, sink: markingSink{sink}, memory: newMemory(o.Remember), fromLimit: maxFrom, notBefore: o.NotBefore, alive: time.Now()}
	f.fleetSink, _ = sink.(FleetSink)
	f.caughtUp.At = o.NotBefore
	if o.Since != "" {
		f.notBefore, _ = units.ParseTime(o.Since, time.Now(), units.Ages{})
	}
	f.link = client.NewReconnector(o.pause, func(k Kind, reason string) { sink.Notice(Notice{Kind: k, Text: reason}) })
	if err := f.begin(); err != nil {
		return err
	}
	err := f.run(ctx)
	if wrapped, ok := errors.AsType[client.SinkError](err); ok {
		return wrapped.Err // do not save: the next run must fetch the unwritten events
	}
	return errors.Join(err, f.end())
}

// begin loads the state file and the requested positions.
func (f *follower) begin() error {
	if f.o.State != "" {
		s, found, err := readState(f.o.State)
		if err != nil {
			return err
		}
		if found {
			f.load(&s)
		}
	}
	for _, p := range f.o.From {
		if f.cursor == "" && f.positions.named(p.Session) == nil {
			f.positions.advance(key{p.Session, anySource}, point{p.Epoch, p.Seq})
		}
	}
	return f.save(false) // fail early if the file cannot be written
}

// end flushes the sink and saves the state.
func (f *follower) end() error {
	err := f.flush()
	if err == nil {
		err = f.save(true)
	}
	if wrapped, ok := errors.AsType[client.SinkError](err); ok {
		return wrapped.Err
	}
	return err
}

// run connects until there is nothing more to do.
func (f *follower) run(ctx context.Context) error {
	// The first handshake overlaps the discovery (R4256). Later ones wait for it, which spares a
	// relay that is coming back the sockets of all its readers.
	if f.o.Socket && !f.o.Once {
		f.early = startDialing(ctx, f.o.Relay)
	}
	again := false // the last attempt found a restarted relay
	for tries := 0; ; {
		awake, stop := f.o.Relay.UntilClockJump(ctx)
		began := time.Now()
		err := client.OrClockJump(awake, f.attempt(awake))
		if err == nil {
			f.markCaughtUp(began)
		}
		f.early.close()
		f.early = nil
		stop()
		broken := client.SinkFailed(err)
		switch {
		case ctx.Err() != nil && !broken, err == nil:
			return nil
		case client.Refused(err) && !f.tolerance.Outlasts(f.o.Relay, err):
			return err
		case broken, errors.Is(err, ErrTooLong), errors.Is(err, ErrOptions):
			return err
		case errors.Is(err, errNoFleets) && !f.wasUp:
			return ErrOldRelay // later it is an outage, as when an upgrade has not reached every node
		case errors.Is(err, errTooMany):
			continue // with fewer positions
		case errors.Is(err, errRestarted) && !again:
			again = true
			continue // from the beginning
		}
		again = false
		if errors.Is(err, errSilent) {
			f.o.Relay.HTTP.CloseIdleConnections() // they took the same path
		}
		if busy, ok := errors.AsType[*client.Busy](err); ok && client.MayBeCrowded(busy.Status) {
			// A handshake that was stopped while it dialled leaves a connection that no request reuses.
			f.o.Relay.HTTP.CloseIdleConnections()
		}
		if errors.Is(err, errShed) && f.progress {
			continue // at once, before the relay trims its buffers
		}
		tries++
		if f.progress {
			tries = 0
		}
		if f.o.Once && tries >= maxTries {
			if f.up {
				return fmt.Errorf("%w: %w", ErrGaveUp, err)
			}
			return gaveUp(err)
		}
		if err := f.saveSoon(); err != nil {
			return err
		}
		if f.o.Relay.BackOff(ctx, err, f.link.Wait) != nil {
			return nil
		}
	}
}

func (f *follower) notice(n Notice) { f.sink.Notice(n) }

// flush flushes the sink if it has unflushed events.
func (f *follower) flush() error {
	if !f.unflushed {
		return nil
	}
	f.unflushed = false
	return f.sink.Flush()
}

// saveSoon saves if there is anything new. A state file that cannot be written
// is tried again later.
func (f *follower) saveSoon() error {
	if !f.dirty {
		return nil
	}
	err := f.save(false)
	if errors.Is(err, ErrState) {
		f.notice(Notice{Kind: Unsaved, Text: client.Clean(err.Error())})
		return nil
	}
	return err
}
