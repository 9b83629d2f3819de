package follow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
)

// maxTries bounds consecutive attempts without progress under Options.Once.
const maxTries = 5

// follower is one run of Follow. Its goroutine owns all fields; the reading
// goroutines use only o, which does not change.
type follower struct {
	o     Options
	sink  Sink
	now   func() time.Time
	hides bool // the filter selects on more than the session

	tracks    *tracks
	memory    *memory
	link      *client.Reconnector
	scan      aep.Scanner
	buf       []byte
	fromLimit int // positions per request

	// State with a shorter life. Each value is replaced whole.
	conn    connection
	catchUp catchUp
	outage  outage

	boot         string    // the relay's last boot ID
	bootFromFile bool      // boot came from the state file
	startedEmpty bool      // the relay held nothing when the run began
	resumed      bool      // there was an earlier connection, possibly in another run
	heard        time.Time // when the relay last sent anything

	notBefore time.Time // Options.NotBefore, or the state file's
	saidOld   time.Time // of the last Old notice

	unflushed     bool
	dirty         bool // the state file is out of date
	saidForgotten bool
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
// the sink's own, ErrOptions, ErrState, ErrTooLong, a *client.Refusal or, with
// Once, ErrGaveUp.
func Follow(ctx context.Context, o Options, sink Sink) error {
	if err := o.resolve(); err != nil {
		return err
	}
	hides, window := hides(o.Filter), maxAbove
	if hides {
		window = maxAboveHidden
	}
	memory := newMemory(o.Remember)
	f := &follower{
		o: o, sink: markingSink{sink}, now: time.Now, hides: hides,
		tracks: newTracks(window, memory.put), memory: memory, fromLimit: maxFrom,
		heard: time.Now(), notBefore: o.NotBefore,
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
		if f.tracks.bySession[p.Session] == nil {
			f.tracks.start(key{p.Session, anySource}, point{p.Epoch, p.Seq}, 0)
		}
	}
	return f.save() // fail early if the file cannot be written
}

// end flushes the sink and saves the state.
func (f *follower) end() error {
	err := f.flush()
	if err == nil {
		err = f.save()
	}
	if wrapped, ok := errors.AsType[client.SinkError](err); ok {
		return wrapped.Err
	}
	return err
}

// run connects until there is nothing more to do.
func (f *follower) run(ctx context.Context) error {
	again := false // the last attempt found a restarted relay
	for tries := 0; ; {
		err := f.runConnection(ctx)
		if f.conn.up && f.outage.lostAt.IsZero() {
			f.outage.lostAt = f.heard
		}
		broken := client.SinkFailed(err)
		switch {
		case ctx.Err() != nil && !broken, err == nil:
			return nil
		case broken, client.Refused(err), errors.Is(err, ErrTooLong), errors.Is(err, ErrOptions):
			return err
		case errors.Is(err, errTooMany):
			continue // with fewer positions
		case errors.Is(err, errRestarted) && !again:
			again = true
			continue // from the beginning
		}
		again = false
		if f.conn.up && !f.o.Once && (f.conn.behind || f.conn.stalled) {
			if f.refetch(); f.conn.behind && f.conn.progress {
				continue // at once, before the relay trims its buffers
			}
		}
		if tries++; f.conn.progress {
			tries = 0
		}
		if f.o.Once && tries >= maxTries {
			if f.conn.up {
				return fmt.Errorf("%w: %w", ErrGaveUp, err)
			}
			return gaveUp(err)
		}
		if err := f.saveSoon(); err != nil {
			return err
		}
		if f.link.Wait(ctx, err) != nil {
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
	err := f.save()
	if errors.Is(err, ErrState) {
		f.notice(Notice{Kind: Unsaved, Text: client.Clean(err.Error())})
		return nil
	}
	return err
}
