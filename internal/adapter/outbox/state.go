package outbox

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/tick"
)

const (
	stateFile     = "state.json"
	maxStateBytes = 1 << 20
	// maxEnded is how many ended sessions are remembered.
	maxEnded = 1000
)

var errDamaged = errors.New("the event log has an incomplete or damaged line")

// state is the content of state.json.
type state struct {
	Boot   string          `json:"boot"`             // of the relay that acknowledged
	Cursor string          `json:"cursor,omitempty"` // at or after all that is acknowledged
	Acked  map[int64]int64 `json:"acked"`            // bytes by segment number, as last saved
	Number int64           `json:"number"`           // the highest epoch or segment number used
	Ended  []uint64        `json:"ended"`            // hashes of session names, oldest first

	Usage []uint64        `json:"usage,omitempty"` // hashes of the ids of usage events, oldest first
	Ends  map[int64]int64 `json:"ends,omitempty"`  // bytes by segment number that Usage covers

	MustResendEndings bool `json:"owes_endings,omitempty"` // from a loss until they are acknowledged
}

// nextNumber returns a new epoch or segment number. It follows the clock, so it
// rises even if the log is deleted, and is stored, so it rises even if the clock
// is set back.
func (s *state) nextNumber() int64 {
	s.Number = max(s.Number+1, time.Now().UnixMilli())
	return s.Number
}

func (s *state) hasEnded(session string) bool { return slices.Contains(s.Ended, hash(session)) }

// opens reports whether an event shows that its session is open. Usage may follow
// the end.
func (s *state) opens(e Event) bool {
	return e.Session != "" && e.Type != sessionEnded && (e.Type != aep.TypeUsage || !s.hasEnded(e.Session))
}

func (s *state) addEnded(session string) {
	if !s.hasEnded(session) {
		s.Ended = append(s.Ended[max(len(s.Ended)+1-maxEnded, 0):], hash(session))
	}
}

func hash(name string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name)) // cannot fail
	return h.Sum64()
}

// maintain saves the state and removes finished sessions until ctx ends.
func (o *Outbox) maintain(ctx context.Context) {
	failing := false
	for wait := client.SaveEvery; client.Pause(ctx, wait) == nil; wait = tick.Until(client.SaveEvery) {
		err := o.save()
		if err != nil && !failing {
			o.cfg.Log.Warn("cannot save the state of the event log", "error", err)
		}
		failing = err != nil
		o.sweep(time.Now())
	}
}

// save writes the files that are out of date.
func (o *Outbox) save() error { return errors.Join(o.syncSegments(), o.saveKept(), o.saveState()) }

func (o *Outbox) saveState() error {
	o.mu.Lock()
	if !o.unsaved {
		o.mu.Unlock()
		return nil
	}
	ends := map[int64]int64{}
	o.unsaved = false
	o.state.Acked = map[int64]int64{}
	o.state.Ends = ends
	for _, g := range o.segments {
		o.state.Acked[g.number], ends[g.number] = g.acked.bytes, g.end.bytes
	}
	text, err := json.Marshal(o.state)
	o.mu.Unlock()
	if err == nil {
		err = client.WriteFile(filepath.Join(o.cfg.Dir, stateFile), text)
	}
	if err != nil {
		o.update(func() { o.unsaved = true })
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, g := range o.segments {
		g.saved = ends[g.number]
	}
	return nil
}

// load reads the state and the segments of an earlier process.
func (o *Outbox) load() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	err := client.ReadFile(filepath.Join(o.cfg.Dir, stateFile), maxStateBytes, func(text []byte) error {
		return json.Unmarshal(text, &o.state)
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		o.cfg.Log.Warn("cannot read the state of the event log; sending all events again", "error", err)
		o.state = state{}
	}
	entries, err := os.ReadDir(o.cfg.Dir)
	if err != nil {
		return err
	}
	var found []keptEvent
	for _, entry := range entries {
		if unfinished, _ := filepath.Match("*.json.*.new", entry.Name()); unfinished {
			_ = os.Remove(filepath.Join(o.cfg.Dir, entry.Name())) // left by a kill during save
		}
		number, err := strconv.ParseInt(strings.TrimSuffix(entry.Name(), segmentSuffix), 10, 64)
		if err != nil || entry.Name() != filepath.Base(o.path(number)) {
			continue
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		text, err := o.loadSegmentLocked(number, info.ModTime())
		if err != nil {
			return err
		}
		found = append(found, keptIn(text, number, 0, info.ModTime())...)
	}
	o.loadKeptLocked(found)
	return nil
}

// loadSegmentLocked adds a segment and returns its intact text.
func (o *Outbox) loadSegmentLocked(number int64, written time.Time) ([]byte, error) {
	o.state.Number, o.unsaved = max(o.state.Number, number), true
	all, err := readSegment(o.path(number))
	if err != nil {
		return nil, err
	}
	text, last := intact(all)
	if torn := all[len(text):]; len(torn) > 0 {
		o.dropLocked(last.Session, max(position{}.after(torn).events, 1), errDamaged)
		_ = os.Truncate(o.path(number), int64(len(text))) // only avoids a second report
	}
	if len(text) == 0 {
		o.removeFile(number)
		return nil, nil
	}
	s := o.sessionLocked(last.Session)
	s.written, s.open = written, o.state.opens(last)
	if last.Type == sessionEnded {
		o.state.addEnded(s.name)
	}
	acked := wholeLines(text[:min(max(o.state.Acked[number], 0), int64(len(text)))])
	g := &segment{number: number, session: s, acked: position{}.after(acked), end: position{}.after(text)}
	g.urgentEnd = urgentEnd(text)
	o.addLocked(g)
	o.recoverUsageLocked(g, text)
	return text, nil
}

// intact returns a segment's text up to its last whole event, and that event.
func intact(text []byte) ([]byte, Event) {
	for text = wholeLines(text); len(text) > 0; {
		before := wholeLines(text[:len(text)-1])
		var last Event
		if json.Unmarshal(text[len(before):], &last) == nil && last.Type != "" {
			return text, last
		}
		text = before
	}
	return nil, Event{}
}

// isEventLine reports whether a line is safe to send.
func isEventLine(line []byte) bool {
	return len(line) > 0 && line[0] == '{' && utf8.Valid(line) && json.Valid(line)
}

func wholeLines(text []byte) []byte { return text[:bytes.LastIndexByte(text, '\n')+1] }
