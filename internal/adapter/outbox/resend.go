package outbox

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	keptFile = "kept.json"
	// These bound the open questions and endings that the file keeps (R1652).
	maxKeptCount = 2000
	maxKeptBytes = 4 << 20
	maxKeptAge   = 7 * 24 * time.Hour
	// maxKeptFileBytes allows for base64, and for names that need escapes.
	maxKeptFileBytes = 8 * maxKeptBytes

	questionAsked = "attention.requested"
)

// keptEvent is an open question or an ending: an event that closes a question,
// a run, a pause or a session. It outlives its segment.
type keptEvent struct {
	Session string `json:"session"`
	Opens   string `json:"opens,omitempty"`  // the scope of a question
	Within  string `json:"within,omitempty"` // the scope of a question's run
	Closes  string `json:"closes,omitempty"` // the scope of an ending
	Segment int64  `json:"segment"`
	End     int64  `json:"end"`  // the offset that follows it in the segment
	Written int64  `json:"time"` // in Unix seconds
	Text    []byte `json:"text"` // without a newline; shared, immutable
}

// Scopes name what an ending closes. Those of questions and runs are prefixes.
const (
	scopeSession  = "session"
	scopePause    = "pause"
	scopeQuestion = "question "
	scopeRun      = "run "
)

// keptOf reports whether a line of a segment is a question or an ending.
func keptOf(line []byte) (k keptEvent, ok bool) {
	var e struct{ ID, Type, Session, Run, Subject string }
	if !mayBeKept(line) || json.Unmarshal(line, &e) != nil {
		return k, false
	}
	switch e.Type {
	case questionAsked:
		k.Opens = scopeQuestion + e.ID
		if e.Run != "" {
			k.Within = scopeRun + e.Run
		}
	case "attention.answered", "attention.resolved", "attention.timeout":
		k.Closes = scopeQuestion + e.Subject
	case "run.finished", "run.failed", "run.cancelled":
		k.Closes = scopeRun + e.Run
	case "progress.status":
		if e.Subject != aep.PhaseResumed {
			return k, false
		}
		k.Closes = scopePause
	case sessionEnded:
		k.Closes = scopeSession
	default:
		return k, false
	}
	k.Session = e.Session
	k.Text = bytes.Clone(bytes.TrimSuffix(line, []byte("\n")))
	return k, true
}

// mayBeKept saves parsing most lines.
func mayBeKept(line []byte) bool {
	return hasType(line, "attention.", "run.", "progress.status", sessionEnded)
}

// hasType reports whether a line's type begins with one of the prefixes. It relies on the
// compact JSON of encode.
func hasType(line []byte, prefixes ...string) bool {
	_, typ, _ := bytes.Cut(line, []byte(`"type":"`))
	return slices.ContainsFunc(prefixes, func(prefix string) bool {
		return bytes.HasPrefix(typ, []byte(prefix))
	})
}

// replaces reports whether k makes an earlier event needless.
func (k keptEvent) replaces(old keptEvent) bool {
	if k.Session != old.Session {
		return false
	}
	if k.isQuestion() {
		return k.Opens == old.Opens // a repeat
	}
	return k.Closes == scopeSession || k.Closes == old.Opens || k.Closes == old.Within || k.Closes == old.Closes
}

func (k keptEvent) isQuestion() bool { return k.Opens != "" }

// OpenQuestions returns the events of the questions that the log leaves open, oldest
// first. The texts are shared and immutable.
func (o *Outbox) OpenQuestions() (events [][]byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, k := range o.kept {
		if k.isQuestion() && o.sessionLocked(k.Session).open {
			events = append(events, k.Text)
		}
	}
	return events
}

// keptIn returns the questions and endings among lines that begin at an offset of
// a segment.
func keptIn(lines []byte, segment, offset int64, written time.Time) (found []keptEvent) {
	for line := range bytes.Lines(lines) {
		offset += int64(len(line))
		if k, ok := keptOf(line); ok {
			k.Segment = segment
			k.End = offset
			k.Written = written.Unix()
			found = append(found, k)
		}
	}
	return found
}

// keepLocked adds events in the order of the log. Beyond the limits, the oldest
// endings go first.
func (o *Outbox) keepLocked(events []keptEvent) {
	for _, k := range events {
		o.kept = append(slices.DeleteFunc(o.kept, k.replaces), k)
		o.keptUnsaved = true
		size := 0
		for i := range o.kept {
			size += len(o.kept[i].Text)
		}
		for size > maxKeptBytes || len(o.kept) > maxKeptCount {
			i := max(slices.IndexFunc(o.kept, func(k keptEvent) bool { return !k.isQuestion() }), 0)
			size -= len(o.kept[i].Text)
			o.kept = slices.Delete(o.kept, i, i+1)
		}
	}
}

// sweepKeptLocked forgets old events, and the questions of closed sessions.
func (o *Outbox) sweepKeptLocked(now time.Time) {
	before := len(o.kept)
	o.kept = slices.DeleteFunc(o.kept, func(k keptEvent) bool {
		closed := k.isQuestion() && !o.sessionLocked(k.Session).open
		return closed || now.Sub(time.Unix(k.Written, 0)) > maxKeptAge
	})
	o.keptUnsaved = o.keptUnsaved || len(o.kept) < before
}

// resendLocked returns the open questions (R1650) and, if the relay may have lost
// them, the endings (R1651), apart from those that reading the log will send.
func (o *Outbox) resendLocked() (due []keptEvent) {
	acked := map[int64]int64{}
	for _, g := range o.segments {
		acked[g.number] = g.acked.bytes
	}
	for _, k := range o.kept {
		if offset, ok := acked[k.Segment]; ok && offset < k.End {
			continue
		}
		wanted := o.state.MustResendEndings
		if k.isQuestion() {
			wanted = o.sessionLocked(k.Session).open
		}
		if wanted {
			due = append(due, k)
		}
	}
	return due
}

// saveKept writes kept.json if it is out of date.
func (o *Outbox) saveKept() error {
	o.mu.Lock()
	if !o.keptUnsaved {
		o.mu.Unlock()
		return nil
	}
	o.keptUnsaved = false
	kept := slices.Clone(o.kept)
	o.mu.Unlock()
	text, err := json.Marshal(kept)
	if err == nil {
		err = client.WriteFile(filepath.Join(o.cfg.Dir, keptFile), text)
	}
	if err != nil {
		o.update(func() { o.keptUnsaved = true })
	}
	return err
}

// loadKeptLocked joins the events that were found in the segments with those of
// kept.json whose segments are gone.
func (o *Outbox) loadKeptLocked(found []keptEvent) {
	var saved []keptEvent
	err := client.ReadFile(filepath.Join(o.cfg.Dir, keptFile), maxKeptFileBytes, func(text []byte) error {
		return json.Unmarshal(text, &saved)
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		o.cfg.Log.Warn("cannot read how earlier sessions ended; a restored relay will not be told", "error", err)
		saved, o.keptUnsaved = nil, true
	}
	for _, k := range saved {
		inLog := slices.ContainsFunc(o.segments, func(g *segment) bool { return g.number == k.Segment })
		if !inLog && isEventLine(k.Text) && !bytes.Contains(k.Text, []byte("\n")) {
			found = append(found, k)
		}
	}
	slices.SortFunc(found, func(a, b keptEvent) int {
		return cmp.Or(cmp.Compare(a.Segment, b.Segment), cmp.Compare(a.End, b.End))
	})
	o.keepLocked(found)
}
