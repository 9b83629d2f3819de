package firehoseclient

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/client"
)

// Options say what to follow and from where. Immutable while Follow runs.
type Options struct {
	Relay *client.Relay // its Token is sent, so do not pass another surface's
	// Cursor is the number after which frames are wanted (F19 to F24), if
	// HasCursor is set; 0 asks for everything held.
	Cursor    int64
	HasCursor bool
	// CursorFile keeps the cursor between runs; "" for none. A saved cursor
	// overrides Cursor.
	CursorFile string
	HoldSave   client.SaveHold // may be nil
	Exclude    []string        // kinds of frames to leave out (F4)
	// Count stops Follow after this many numbered frames; 0 for no limit.
	Count int64
	// MaxFrameBytes is the longest frame that is read; 0 is
	// firehose.MaxFrameBytes.
	MaxFrameBytes int

	// Tests override the wait between attempts and pingEvery.
	pause func(context.Context, time.Duration) error
	ping  time.Duration
}

// follower is one run of Follow. One goroutine uses it.
type follower struct {
	o       Options
	sink    Sink
	stats   Stats
	scanner firehose.Scanner
	frame   firehose.Frame

	cursor    int64 // of the last delivered frame
	hasCursor bool
	file      client.CursorFile // gets the cursor at each flush (FIREHOSECLIENT-1)
	link      *client.Reconnector

	// Per connection.
	last  int64 // number that the next one must exceed
	begun bool  // a numbered frame has arrived
	cut   string
}

// Follow delivers a stream's frames to sink until ctx ends, Count is reached or
// the relay refuses. After any other failure it reconnects. The error is nil in
// the first two cases, else a *client.Refusal, client.ErrCursorFile or the
// sink's error. On return the cursor file covers everything flushed,
// unless HoldSave objects.
func Follow(ctx context.Context, o Options, sink Sink) (Stats, error) {
	o.MaxFrameBytes = cmp.Or(o.MaxFrameBytes, firehose.MaxFrameBytes)
	if o.pause == nil {
		o.pause = client.Pause
	}
	o.ping = cmp.Or(o.ping, pingEvery)
	f := &follower{o: o, sink: sink, cursor: o.Cursor, hasCursor: o.HasCursor}
	f.link = client.NewReconnector(o.pause, func(k Kind, reason string) { sink.Notice(Notice{Kind: k, Text: reason}) })
	f.scanner.MaxFrameBytes = o.MaxFrameBytes
	f.file.Path = o.CursorFile
	f.file.Hold = o.HoldSave
	f.file.HasStart = o.HasCursor
	err := f.file.Load(func(cursor string) (err error) {
		f.cursor, err = ParseCursor(cursor)
		f.hasCursor = true
		return err
	})
	if err != nil {
		return f.stats, err
	}
	err = f.link.Run(ctx, f.runConnection, client.Refused)
	if !client.SinkFailed(err) {
		err = errors.Join(err, f.flush())
	}
	if saveErr := f.file.SaveLast(); saveErr != nil {
		err = errors.Join(err, saveErr)
	}
	return f.stats, err
}

// runConnection delivers the frames of one connection.
func (f *follower) runConnection(parent context.Context) error {
	f.begun = false
	f.cut = ""
	f.last = 0
	conn, err := f.dial(parent)
	if err != nil {
		return err
	}
	f.stats.Connected++
	if f.hasCursor {
		f.last = f.cursor
	}
	if f.link.Connected() {
		n := Notice{Kind: Connected, Seq: -1}
		if f.hasCursor {
			n.Seq = f.cursor
		}
		f.sink.Notice(n)
	}
	ctx, cancel := context.WithCancelCause(parent)
	var wg sync.WaitGroup
	defer func() {
		cancel(nil)
		_ = conn.CloseNow() // no closing handshake is needed
		wg.Wait()
		if f.begun {
			f.link.Reset()
		}
	}()
	r := &reader{conn: conn, box: newInbox(), most: f.o.MaxFrameBytes}
	wg.Go(func() { r.box.End(r.run(ctx)) })
	wg.Go(func() { r.watch(ctx, f.o.ping, cancel) })
	save := time.NewTicker(client.SaveEvery)
	defer save.Stop()
	for {
		select {
		case <-r.box.Ready:
			b, ended, err := r.box.take()
			if takeErr := f.takeBatch(b); takeErr != nil {
				return takeErr
			}
			if ended {
				return err
			}
		case <-save.C:
		case <-parent.Done():
			return parent.Err()
		}
		if err := f.saveSoon(); err != nil {
			return err
		}
	}
}

func (f *follower) flush() error {
	if err := f.sink.Flush(); err != nil {
		return client.SinkError{Err: err}
	}
	if f.hasCursor {
		f.file.Flushed = strconv.FormatInt(f.cursor, 10)
	}
	return nil
}

// saveSoon writes the cursor file if a save is due. It returns only sink
// errors, since the next save may succeed.
func (f *follower) saveSoon() error {
	if !f.file.Due() {
		return nil
	}
	if err := f.flush(); err != nil {
		return err
	}
	if err := f.file.Save(); err != nil {
		f.sink.Notice(Notice{Kind: Unsaved, Text: client.Clean(err.Error())})
	}
	return nil
}
