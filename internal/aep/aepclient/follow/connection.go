package follow

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// read makes one request and handles its batches. It returns nil only at the end
// of a complete replay.
func (f *follower) read(ctx context.Context, r *request) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	d := f.early
	f.early = nil
	p := startPump(ctx, &wg, func(emit emitter) error {
		if !r.live || !f.o.Socket {
			d.close() // a replay may outlast the relay's wait for a hello, and needs the token's connection
			return f.stream(ctx, r, emit)
		}
		if d == nil {
			f.o.Relay.HTTP.CloseIdleConnections() // a socket cannot reuse them, and may need their room
			d = startDialing(ctx, f.o.Relay)
		}
		return f.socket(ctx, d, r, emit)
	})
	save := time.NewTicker(client.SaveEvery)
	defer save.Stop()
	var heard time.Time // when the last batch was done
	for {
		var err error
		select {
		case b, ok := <-p.batches:
			if !ok {
				return f.ended(r, p.err)
			}
			for i := 0; i < len(b.items) && err == nil; i++ {
				err = f.take(r, &b.items[i], b.text(&b.items[i]))
			}
			heard = time.Now()
		case <-save.C:
			// A live stream does not say where its backlog ends, but it pauses there.
			isPaused := r.live && len(p.batches) == 0 && time.Since(heard) >= client.SaveEvery
			if isPaused && r.hasMoved && f.cursor != f.caughtUp.Cursor {
				f.markCaughtUp(heard)
			}
			err = f.saveSoon()
		case <-ctx.Done():
			err = ctx.Err()
		}
		if err == nil && len(p.batches) == 0 {
			err = f.flush()
		}
		if err != nil {
			return err
		}
	}
}

// ended returns the result of a request whose reading has ended with err.
func (f *follower) ended(r *request, err error) error {
	switch {
	case errors.Is(err, errTooMany):
		f.fromLimit = len(r.from) / 2
	case err == nil && r.hasCursor() && r.reached == "":
		return errNoCursor
	}
	return err
}

// take handles one item. text is an event's.
func (f *follower) take(r *request, it *item, text []byte) error {
	switch it.what {
	case isEvent:
		return f.takeEvent(r, text, it.cursor)
	case isCursor:
		f.moveTo(r, it.cursor)
	case isCursorGap:
		if !r.muted {
			f.cursorGap(it.text)
		}
		f.moveTo(r, it.cursor)
	case isUp:
		f.connected()
		f.tolerance.Served()
		f.up, f.wasUp = true, true
		r.namesFleets = it.namesFleets
		if !r.hasCursor() && !r.muted && (!r.named || f.start.reached == "") {
			f.byPosition, f.dirty = true, true
		}
		if r.incomplete {
			f.notice(Notice{Kind: Incomplete})
		}
	case isBoot:
		return f.checkBoot(r, it.text)
	case isGap:
		if !r.muted {
			f.sessionGap(it.session, it.at)
		}
	case isShed:
		f.notice(Notice{Kind: Shed, Count: it.n})
		if r.all {
			return errShed
		}
	case isClosing:
		f.notice(Notice{Kind: Closing, Text: client.Clean(it.text)})
	case isRetry:
		f.link.Retry = time.Duration(min(it.n, client.MaxRetryAfter.Milliseconds())) * time.Millisecond
	}
	return nil
}

// moveTo records a cursor. An empty one changes nothing.
func (f *follower) moveTo(r *request, cursor string) {
	if cursor == "" || !r.hasCursor() {
		return
	}
	r.reached = cursor
	if !r.muted && cursor != f.cursor {
		r.hasMoved = r.hasMoved || f.cursor != ""
		f.cursor = cursor
		f.dirty = true
		f.progress = true
	}
}

func (f *follower) connected() {
	if f.link.Connected() {
		f.notice(Notice{Kind: Connected})
	}
}

// checkBoot detects a restart by the boot ID (R55). That voids the positions,
// since sessions may be numbered from the start again. Whether it voids a cursor
// is for the relay to say.
func (f *follower) checkBoot(r *request, boot string) error {
	known, fromFile := f.boot, f.bootFromFile
	f.boot = boot
	f.bootFromFile = false
	f.newBoot = nil
	f.dirty = f.dirty || boot != known
	if known == "" || boot == known {
		return nil
	}
	n := Notice{Kind: Restarted}
	if fromFile {
		n.Text = "another relay, or one that was restarted"
	}
	f.positions.rewind()
	r.covered.forget()
	if r.hasCursor() && f.cursor != "" {
		f.newBoot = &n
		return nil
	}
	f.connected() // over a socket the boot ID comes before the request is accepted
	f.notice(n)
	f.restarted = true
	if !r.hasCursor() && !r.all {
		return errRestarted
	}
	return nil
}

// cursorGap reports a gap notice (R832).
func (f *follower) cursorGap(reason string) {
	n := Notice{Kind: Gap, Text: client.Clean(reason)}
	if reason == "restored" && f.newBoot != nil {
		n = *f.newBoot
	}
	f.newBoot = nil
	f.notice(n)
}

// sessionGap reports that a session's events before a point are gone, and moves
// its positions there, so that the next request does not report it again.
func (f *follower) sessionGap(session string, earliest point) {
	n := Notice{Kind: Gap, Session: session, Epoch: earliest.epoch, Seq: earliest.seq}
	last := point{earliest.epoch, earliest.seq - 1}
	all := f.positions.named(session)
	if last.seq >= 0 && len(all) > 0 && !slices.ContainsFunc(all, func(p *position) bool { return p.at != last }) {
		// The relay knows of no later event, and says so at every resume (R169).
		if slices.ContainsFunc(all, func(p *position) bool { return p.unknown }) {
			return
		}
		n.Kind, all[0].unknown = Unknown, true
	}
	for _, p := range all {
		if p.at.compare(last) < 0 {
			p.at = last
		}
	}
	f.dirty = true
	f.notice(n)
}
