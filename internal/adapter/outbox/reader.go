package outbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// reader is the endless input of one call of publish.Run: the kept events that
// are due, the unacknowledged events, then new ones as they are appended. It passes
// them on in parts, each of one session.
type reader struct {
	// Immutable after construction.
	o      *Outbox
	ctx    context.Context
	cancel context.CancelCauseFunc

	// Owned by Read.
	buffer bytes.Buffer // the rest of the latest part
	lines  int64

	// Guarded by o.mu.
	started   bool       // the relay's hello has arrived
	ackPoints []ackPoint // bounded by what package publish reads ahead
	settled   int64
	resend    []keptEvent // that Read has yet to take
	lastKept  int64       // the line of the last one that it has taken
	probe     probe
}

// ackPoint says how much of a segment is acknowledged once a line is settled.
type ackPoint struct {
	line    int64
	segment *segment
	end     position
}

// unread is the part of a segment that was unread at some time.
type unread struct {
	segment  *segment
	from, to position
}

// Read blocks until there are events to send or the attempt ends. It takes no more from the log
// than p has room for, so that the order of the rest is still open.
func (r *reader) Read(p []byte) (int, error) {
	for r.buffer.Len() == 0 && len(p) > 0 {
		if err := r.ctx.Err(); err != nil {
			return 0, err
		}
		u := r.next()
		if u.segment == nil {
			continue
		}
		switch err := r.fill(u, int64(len(p))); {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, io.EOF):
			r.o.update(func() {
				r.o.removeLocked(u.segment, fmt.Errorf("a file of the event log was deleted or truncated: %w", err))
			})
		case err != nil:
			r.cancel(fmt.Errorf("cannot read the event log: %w", err))
		}
	}
	return r.buffer.Read(p)
}

// next waits for events to send, and returns the oldest unread ones of the session whose turn it
// is (OUTBOX-5). It returns no segment if it has buffered a kept event, or the attempt has ended.
func (r *reader) next() unread {
	r.o.mu.Lock()
	defer r.o.mu.Unlock()
	for r.ctx.Err() == nil {
		if name, found := r.nextSessionLocked(); found && r.started {
			return r.oldestLocked(name)
		}
		r.o.changed.Wait()
	}
	return unread{}
}

// oldestLocked buffers a session's first kept event, or else returns its first unread events.
func (r *reader) oldestLocked(name string) unread {
	if i := slices.IndexFunc(r.resend, func(k keptEvent) bool { return k.Session == name }); i >= 0 {
		r.buffer.Write(r.resend[i].Text)
		r.buffer.WriteByte('\n')
		r.lines++
		r.lastKept = r.lines
		r.resend = slices.Delete(r.resend, i, i+1)
		return unread{}
	}
	for _, g := range r.o.segments {
		if g.session.name == name && g.hasUnread() {
			return unread{g, g.read, g.end}
		}
	}
	return unread{}
}

// fill buffers about size bytes of a segment, without its damaged lines.
func (r *reader) fill(u unread, size int64) error {
	g := u.segment
	text, to, err := r.readLines(u, size)
	if err != nil {
		return err
	}
	var ackPoints []ackPoint
	at := u.from
	damaged := to.events - at.events
	for line := range bytes.Lines(text) {
		at = at.after(line)
		if isEventLine(line) {
			r.buffer.Write(line)
			r.lines++
			damaged--
			ackPoints = append(ackPoints, ackPoint{r.lines, g, at})
		}
	}
	r.o.update(func() {
		if r.ctx.Err() != nil {
			return // the next attempt may have begun to read
		}
		g.read = to
		r.ackPoints = append(r.ackPoints, ackPoints...)
		if damaged > 0 {
			r.o.dropLocked(g.session.name, damaged, errDamaged)
		}
		if len(ackPoints) == 0 || ackPoints[len(ackPoints)-1].end != to {
			r.ackPoints = append(r.ackPoints, ackPoint{r.lines, g, to})
			r.settleLocked(r.settled)
		}
	})
	return nil
}

// readLines returns the whole lines within the first size bytes of u, or more if there are
// none, and the position at which reading goes on.
func (r *reader) readLines(u unread, size int64) (text []byte, to position, err error) {
	r.o.mu.Lock()
	unsyncedAt, unsynced := u.segment.unsyncedAt(), u.segment.unsynced
	r.o.mu.Unlock()
	f, err := os.Open(r.o.path(u.segment.number))
	if err != nil {
		return nil, to, err
	}
	defer func() { _ = f.Close() }() // it is only read
	for all := u.to.bytes - u.from.bytes; ; size *= 2 {
		text = make([]byte, min(size, all))
		if _, err := (platform.ZeroLost{File: f}).ReadAt(text, u.from.bytes); err != nil {
			return nil, to, err
		}
		mend(text, u.from.bytes, unsyncedAt, unsynced)
		text = wholeLines(text)
		if size >= all {
			return text, u.to, nil // its count includes any lines that damage has joined
		}
		if i := bytes.IndexByte(text, '\n'); i >= 0 {
			if int64(i) >= size/2 {
				text = text[:i+1] // a long line goes alone
			}
			return text, u.from.after(text), nil
		}
	}
}

// settleLocked acknowledges the events up to a line (OUTBOX-2).
func (r *reader) settleLocked(line int64) {
	r.o.unsaved = true
	if r.ctx.Err() != nil {
		return
	}
	r.settled = line
	if len(r.resend) == 0 && line >= r.lastKept {
		r.o.state.MustResendEndings = false
	}
	for len(r.ackPoints) > 0 && r.ackPoints[0].line <= line {
		r.ackPoints[0].segment.acked = r.ackPoints[0].end
		r.ackPoints = r.ackPoints[1:]
		r.o.probePatience.Reset()
	}
	r.advanceProbeLocked()
}
