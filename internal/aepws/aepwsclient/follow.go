package aepwsclient

import (
	"context"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// maxExpiries is how many expiries without an event in between are tolerated
// before the connection counts as failed.
const maxExpiries = 3

// Options say what to follow and from where. Immutable while Follow runs.
type Options struct {
	Peer
	Filter Filter
	// Cursor is where to resume; "" means only new events, and sequence 0
	// everything retained (B51).
	Cursor string
	// CursorFile keeps the cursor between runs; "" for none. A saved cursor
	// overrides Cursor.
	CursorFile string
	HoldSave   client.SaveHold // may be nil
	Count      int64           // stop after this many events; 0 for no limit
}

// follower is one run of Follow. One goroutine uses it.
type follower struct {
	o     Options
	sink  Sink
	stats Stats
	link  *client.Reconnector

	cursor string            // of the last delivered event, or the initial one
	file   client.CursorFile // gets the cursor at each flush (AEPWSCLIENT-1)

	// Per connection.
	s        *connection
	last     int64  // number that the next one must exceed, 0 for any
	asked    string // id of the pending subscription.requested
	askedAt  time.Time
	expiries int    // without an event in between
	drops    int64  // deliveries that reported dropped events
	cut      string // the last message's parse error, reported if another message follows
	acks     []acknowledgement
}

// Follow delivers a subscription's events to sink until ctx ends, Count is
// reached or the relay refuses. After any other failure it reconnects. The
// error is nil in the first two cases, else a *client.Refusal, ErrReplaced,
// client.ErrCursorFile or the sink's error. On return the cursor file covers
// everything flushed, unless HoldSave objects.
func Follow(ctx context.Context, o Options, sink Sink) (Stats, error) {
	o.Peer = o.withDefaults()
	f := &follower{o: o, sink: sink, cursor: o.Cursor}
	f.link = client.NewReconnector(o.pause, func(k Kind, reason string) { sink.Notice(Notice{Kind: k, Text: reason}) })
	f.file.Path = o.CursorFile
	f.file.Hold = o.HoldSave
	f.file.HasStart = o.Cursor != ""
	err := f.file.Load(func(cursor string) error {
		f.cursor = cursor
		return CheckCursor(cursor)
	})
	if err != nil {
		return f.stats, err
	}
	err = f.link.Run(ctx, f.runConnection, final)
	if saveErr := f.file.SaveLast(); saveErr != nil {
		err = errors.Join(err, saveErr)
	}
	return f.stats, err
}

// runConnection delivers the events of one connection. It flushes before it returns,
// unless the sink failed.
func (f *follower) runConnection(ctx context.Context) error {
	s, err := f.o.begin(ctx)
	if err != nil {
		return err
	}
	defer s.end()
	f.stats.Connected++
	from := "after " + f.cursor
	if f.cursor == "" {
		from = "without a cursor to resume from: events may be missing"
	}
	if f.link.Connected() {
		f.sink.Notice(Notice{Kind: Connected, Text: from})
	}
	f.s = s
	f.last = numberOf(f.cursor)
	f.expiries = 0
	f.cut = ""
	f.acks = nil
	err = f.subscribe()
	if err == nil {
		err = f.listen(ctx)
	}
	if client.SinkFailed(err) {
		return err
	}
	if flushErr := f.flush(); flushErr != nil {
		return flushErr
	}
	if errors.Is(err, client.ErrDone) || ctx.Err() != nil {
		s.startCloseTimer()
		if f.acknowledge() == nil {
			s.closeGracefully(func(message) {}) // ignored events are replayed on resume
		}
	}
	return err
}

// listen handles messages until the connection ends.
func (f *follower) listen(ctx context.Context) error {
	save := time.NewTicker(client.SaveEvery)
	defer save.Stop()
	for {
		select {
		case <-f.s.box.Ready:
			list, ended, err := f.s.take()
			for _, m := range list {
				if takeErr := f.take(m); takeErr != nil {
					return takeErr
				}
			}
			if flushErr := f.flush(); flushErr != nil {
				return flushErr
			}
			if ended {
				return err
			}
			if err := f.acknowledge(); err != nil {
				return f.s.broken(err)
			}
		case <-save.C:
			if f.asked != "" && time.Since(f.askedAt) > f.o.open {
				return errLate
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		f.saveSoon()
	}
}

// subscribe requests the events after the cursor.
func (f *follower) subscribe() (err error) {
	f.askedAt = time.Now()
	if f.asked, err = f.s.ask("subscription.requested", f.o.Filter.request(f.cursor)); err != nil {
		return f.s.broken(err)
	}
	return nil
}

// acknowledge acknowledges the flushed events (B58).
func (f *follower) acknowledge() error {
	for _, a := range f.acks {
		if err := f.s.say("event.acknowledged", a); err != nil {
			return err
		}
	}
	f.acks = f.acks[:0]
	return nil
}

func (f *follower) flush() error {
	if err := f.sink.Flush(); err != nil {
		return client.SinkError{Err: err}
	}
	f.file.Flushed = f.cursor
	return nil
}

// saveSoon writes the cursor file if a save is due. A failure is only a notice,
// since the next save may succeed.
func (f *follower) saveSoon() {
	if !f.file.Due() {
		return
	}
	if err := f.file.Save(); err != nil {
		f.sink.Notice(Notice{Kind: Unsaved, Text: client.Clean(err.Error())})
	}
}
