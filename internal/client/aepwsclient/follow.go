package aepwsclient

import (
	"context"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// maxExpiries is how often a subscription may expire without an event in
// between before that counts as a failure of the connection.
const maxExpiries = 3

// Options say what to follow and from where. Immutable while Follow runs.
type Options struct {
	Peer
	Filter Filter
	// Cursor is the one after which events are wanted, "" for what is new; a
	// number 0 in it asks for everything held (B51).
	Cursor string
	// CursorFile names a file that keeps the cursor of the last event from one
	// run to the next, "" for none. What it has goes before Cursor.
	CursorFile string
	Count      int64 // after how many events Follow ends, 0 for never
}

// follower is a Follow under way. One goroutine uses it.
type follower struct {
	o     Options
	sink  Sink
	stats Stats
	link  *client.Reconnector

	cursor string            // of the last event handed on, or what to begin behind
	file   client.CursorFile // gets the cursor at each flush (AEPWSCLIENT-1)

	// Of the session.
	s        *connection
	last     int64  // number that the next one must exceed, 0 for any
	asked    string // id of the subscription.requested that is under way
	askedAt  time.Time
	expiries int    // without an event in between
	drops    int64  // events that told of others left out
	cut      string // what is wrong with the last message, if another one comes
	acks     []acknowledgement
}

// Follow hands the events of a subscription to the sink until ctx ends, Count
// is reached or the relay refuses. It connects again for ever after everything
// else. The error is nil at the end of ctx or count, a *client.Refusal, ErrReplaced,
// a client.ErrCursorFile or that of the sink. What was flushed is in the cursor file
// when it returns.
func Follow(ctx context.Context, o Options, sink Sink) (Stats, error) {
	o.Peer = o.withDefaults()
	f := &follower{o: o, sink: sink, cursor: o.Cursor}
	f.link = client.NewReconnector(o.pause, func(k Kind, reason string) { sink.Notice(Notice{Kind: k, Text: reason}) })
	f.file.Path = o.CursorFile
	err := f.file.Load(func(cursor string) error {
		f.cursor = cursor
		return CheckCursor(cursor)
	})
	if err != nil {
		return f.stats, err
	}
	err = f.link.Run(ctx, f.attend, final)
	if saveErr := f.file.Save(); saveErr != nil {
		err = errors.Join(err, saveErr)
	}
	return f.stats, err
}

// attend makes one connection and hands on what comes until it ends. What was
// handed on is flushed when it returns, unless the sink is broken.
func (f *follower) attend(ctx context.Context) error {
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
	f.s, f.last, f.expiries, f.cut, f.acks = s, numberOf(f.cursor), 0, "", nil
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
		s.hurry()
		if f.acknowledge() == nil {
			s.farewell(func(message) {}) // it comes again
		}
	}
	return err
}

// listen takes what comes until the connection ends.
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

// subscribe asks for the events behind the cursor.
func (f *follower) subscribe() (err error) {
	f.askedAt = time.Now()
	if f.asked, err = f.s.ask("subscription.requested", f.o.Filter.request(f.cursor)); err != nil {
		return f.s.broken(err)
	}
	return nil
}

// acknowledge sends the acknowledgements of what was flushed (B58).
func (f *follower) acknowledge() error {
	for _, a := range f.acks {
		if err := f.s.say("event.acknowledged", a); err != nil {
			return err
		}
	}
	f.acks = f.acks[:0]
	return nil
}

// flush flushes the sink.
func (f *follower) flush() error {
	if err := f.sink.Flush(); err != nil {
		return client.SinkError{Err: err}
	}
	f.file.Flushed = f.cursor
	return nil
}

// saveSoon writes the cursor file if that was not done lately. An error is told:
// the next time the file may be written.
func (f *follower) saveSoon() {
	if !f.file.Due() {
		return
	}
	if err := f.file.Save(); err != nil {
		f.sink.Notice(Notice{Kind: Unsaved, Text: client.Clean(err.Error())})
	}
}
