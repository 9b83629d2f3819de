package outbox

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const (
	segmentSuffix = ".ndjson"
	// maxIdle is how long a session without events stays open. Some tools never
	// report the end of a session.
	maxIdle = 24 * time.Hour
	// maxUnsentDays replaces maxIdle while events are unacknowledged.
	maxUnsentDays = 7
)

// limits bound the log.
type limits struct {
	bytes        int64
	segmentBytes int64 // the last event of a segment may exceed it
	segments     int   // also bounds the sessions
}

var defaultLimits = limits{bytes: 64 << 20, segmentBytes: 1 << 20, segments: 2000}

type session struct {
	name       string
	epoch, seq int64 // of the next event; epoch is 0 until this process stamps one
	open       bool
	written    time.Time
	segments   int
	active     *segment // takes the next event; nil if that needs a new one
}

// position is a line boundary in a segment.
type position struct{ bytes, events int64 }

// after returns the position that follows whole lines at p.
func (p position) after(lines []byte) position {
	return position{p.bytes + int64(len(lines)), p.events + int64(bytes.Count(lines, []byte("\n")))}
}

// segment is one file of the log. acked <= read <= end.
type segment struct {
	number  int64    // immutable
	session *session // immutable

	acked, read, end position
	// The offsets that follow the last urgent event, and the last one that somebody may be
	// waiting for now. See priority.go.
	urgentEnd, awaitedEnd int64
	// The offsets that follow the last usage event, and what state.json covers.
	usageEnd, saved int64
	synced          int64 // bytes known to be on the disk
	// unsynced is a copy of the last bytes, until they are synced or acknowledged. After a
	// failed write, the kernel may drop its own. Bytes are only appended, never changed.
	unsynced []byte
	suspect  bool // a sync has failed, and the bytes are not written again yet
}

func (g *segment) pending() int64 { return g.end.events - g.acked.events }

func (o *Outbox) path(number int64) string {
	return filepath.Join(o.cfg.Dir, fmt.Sprintf("%016d%s", number, segmentSuffix))
}

// HasEvents reports whether the log in dir has a segment.
func HasEvents(dir string) bool {
	entries, _ := os.ReadDir(dir) // a missing log has none
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return filepath.Ext(e.Name()) == segmentSuffix })
}

func (o *Outbox) makeDir() error {
	if err := os.MkdirAll(o.cfg.Dir, 0o700); err != nil {
		return err
	}
	return platform.MakePrivate(o.cfg.Dir)
}

// sessionLocked finds or creates a session. addLocked registers it.
func (o *Outbox) sessionLocked(name string) *session {
	if s := o.sessions[name]; s != nil {
		return s
	}
	return &session{name: name}
}

func (o *Outbox) openSessionsLocked() (open []*session) {
	for _, s := range o.sessions {
		if s.open {
			open = append(open, s)
		}
	}
	return open
}

func (o *Outbox) pendingLocked() (n int64) {
	for _, g := range o.segments {
		n += g.pending()
	}
	return n
}

// appendLocked adds an event to the log and wakes the sender.
func (o *Outbox) appendLocked(s *session, text []byte) error {
	text = append(text, '\n')
	err := o.writeLocked(s, text)
	if errors.Is(err, fs.ErrNotExist) && o.makeDir() == nil {
		err = o.writeLocked(s, text) // the user has deleted the log
	}
	if err != nil {
		o.dropLocked(s.name, 1, err)
		return err
	}
	s.written, o.unsaved = time.Now(), true
	o.trimLocked()
	o.changed.Broadcast()
	return nil
}

// writeLocked writes a line to the session's active segment, or to a new one.
func (o *Outbox) writeLocked(s *session, line []byte) error {
	if o.closed {
		return ErrClosed
	}
	g, flags := s.active, os.O_WRONLY|os.O_APPEND
	fresh := g == nil || g.end.bytes >= o.limits.segmentBytes
	if fresh {
		g = &segment{number: o.state.nextNumber(), session: s}
		flags |= os.O_CREATE | os.O_EXCL
	}
	s.active = nil // a failure may leave a torn line
	f, err := os.OpenFile(o.path(g.number), flags, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(line)
	if err = errors.Join(err, f.Close()); err != nil {
		if fresh {
			o.removeFile(g.number)
		}
		return err
	}
	if fresh {
		o.addLocked(g)
	}
	o.keepLocked(keptIn(line, g.number, g.end.bytes, time.Now()))
	s.active, g.end = g, g.end.after(line)
	if isUrgent(line) {
		g.urgentEnd = g.end.bytes
		g.awaitedEnd = g.end.bytes
	}
	g.unsynced = append(g.unsynced, line...)
	o.status.LogBytes += int64(len(line))
	return nil
}

func (o *Outbox) addLocked(g *segment) {
	o.segments = append(o.segments, g)
	o.sessions[g.session.name] = g.session
	g.session.segments++
	o.status.LogBytes += g.end.bytes
}

// trimLocked evicts segments until the log is within its limits (OUTBOX-3).
func (o *Outbox) trimLocked() {
	for o.status.LogBytes > o.limits.bytes || len(o.segments) > o.limits.segments {
		reason := fmt.Errorf("event log is larger than %d bytes (fixed limit)", o.limits.bytes)
		if len(o.segments) > o.limits.segments {
			reason = fmt.Errorf("event log has more than %d files (fixed limit)", o.limits.segments)
		}
		i := slices.IndexFunc(o.segments, func(g *segment) bool { return g.pending() == 0 })
		g := o.segments[max(i, 0)]
		if i >= 0 {
			o.cfg.Log.Info("delivered events removed; a restarted relay will not get them",
				"session", g.session.name, "count", g.end.events, "reason", reason)
		}
		o.removeLocked(g, reason)
	}
}

// sweep removes the sessions that have ended and are acknowledged, or are idle.
func (o *Outbox) sweep(now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	pending := map[*session]int64{}
	// A segment may have the only copy of a usage event's id. Without it, a retried request
	// would count again (OUTBOX-4).
	unsaved := map[*session]bool{}
	for _, g := range o.segments {
		pending[g.session] += g.pending()
		unsaved[g.session] = unsaved[g.session] || g.hasUnsavedUsage()
	}
	for _, g := range slices.Clone(o.segments) {
		s := g.session
		// Round selects the wall clock, which also runs while a laptop sleeps.
		idle := now.Round(0).Sub(s.written)
		delivered := pending[s] == 0 && !unsaved[s]
		over := !s.open || idle > maxIdle
		expired := idle > maxUnsentDays*24*time.Hour
		if (delivered && over) || expired {
			o.removeLocked(g, fmt.Errorf("not delivered within %d days (fixed limit)", maxUnsentDays))
		}
	}
	o.sweepKeptLocked(now)
}

// removeLocked deletes a segment, unless it is already gone. The reason is logged
// if that loses events.
func (o *Outbox) removeLocked(g *segment, reason error) {
	i, s := slices.Index(o.segments, g), g.session
	if i < 0 {
		return
	}
	if n := g.pending(); n > 0 {
		o.dropLocked(s.name, n, reason)
	}
	o.segments = slices.Delete(o.segments, i, i+1)
	o.status.LogBytes -= g.end.bytes
	o.unsaved = true
	if s.active == g {
		s.active = nil
	}
	s.segments--
	if s.segments == 0 {
		delete(o.sessions, s.name)
	}
	o.removeFile(g.number)
}

func (o *Outbox) removeFile(number int64) {
	if err := platform.Remove(o.path(number)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		o.cfg.Log.Warn("cannot remove a file of the event log", "error", err)
	}
}
