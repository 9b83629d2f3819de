package timeline

import (
	"sort"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/render"
)

const (
	// maxEvents bounds a timeline at twenty times a relay's default session buffer
	// (AEP_BUFFER).
	maxEvents = 200_000
	// maxTextBytes bounds the text kept of all events.
	maxTextBytes = 256 << 20
	// maxGaps bounds the announcements kept.
	maxGaps = 10_000
)

// position is a place in a session (R162).
type position struct{ epoch, seq int64 }

// Builder collects the events of one session. One goroutine.
type Builder struct {
	// KeepPieces gives each piece of a streamed reply a node of its own.
	KeepPieces bool

	session    string
	items      kept
	seen       map[[2]string]struct{} // source and id
	gaps       map[position]struct{}
	bytes      int
	incomplete bool // the relay says that the earliest events are gone

	repeated, leftOut int
	maxEvents         int
	silence           time.Duration // read timeout of Fetch
}

// New returns a builder for a session.
func New(session string) *Builder {
	return &Builder{
		session: session, maxEvents: maxEvents, silence: silence,
		seen: map[[2]string]struct{}{}, gaps: map[position]struct{}{},
	}
}

// Add copies what it needs of an event. It reports false if text is not a JSON
// object or belongs to another session. Over the limits, the earliest events
// are dropped and counted.
func (b *Builder) Add(text []byte) bool {
	e, ok := render.Parse(text)
	return ok && b.add(e)
}

func (b *Builder) add(e render.Event) bool {
	if e.Session != b.session {
		return false
	}
	i := newItem(e)
	key := [2]string{i.source, i.id}
	if _, again := b.seen[key]; again && i.id != "" {
		b.repeated++
		return true
	}
	b.seen[key] = struct{}{}
	b.bytes += i.sizeBytes()
	b.items.add(&i)
	for b.Len() > b.maxEvents || b.bytes > maxTextBytes {
		old := b.items.dropEarliest()
		delete(b.seen, [2]string{old.source, old.id})
		b.bytes -= old.sizeBytes()
		b.leftOut++
	}
	return true
}

// Gap records the relay's announcement that events before a position are lost
// (R166, R274).
func (b *Builder) Gap(epoch, seq int64) {
	if len(b.gaps) < maxGaps {
		b.gaps[position{epoch, seq}] = struct{}{}
	}
}

// Len returns the number of events held.
func (b *Builder) Len() int { return len(b.items.placed) + len(b.items.floating) }

// Timeline builds the timeline of the events so far. The builder remains
// usable.
func (b *Builder) Timeline() *Timeline {
	if aep.OnlyReports(b.session) {
		return b.reportedTimeline()
	}
	w := newTreeBuilder(b)
	for _, i := range ordered(b.items) {
		w.insert(i)
	}
	return w.finish()
}

// ordered returns the items in display order (TIMELINE-1).
func ordered(items kept) []*item {
	placed, floating := items.placed.sorted(), items.floating.sorted()
	if len(floating) == 0 {
		return placed
	}
	return merge(placed, floating)
}

// merge puts floating items, sorted by time, among those with a position.
func merge(placed, floating []*item) []*item {
	byID := make(map[string]int, len(placed))
	effect := make(map[string]int)
	reached := make([]time.Time, len(placed)) // the latest time up to here
	for at, i := range placed {
		byID[i.id] = at
		if _, there := effect[i.cause]; !there && i.cause != "" {
			effect[i.cause] = at
		}
		reached[at] = i.time
		if at > 0 && reached[at-1].After(i.time) {
			reached[at] = reached[at-1]
		}
	}
	before := make([][]*item, len(placed)+1) // what comes before placed[at]
	for _, i := range floating {
		at := sort.Search(len(reached), func(at int) bool { return reached[at].After(i.time) })
		for _, id := range []string{i.cause, i.subject} {
			if cause, known := byID[id]; known && id != "" {
				at = max(at, cause+1)
			}
		}
		if first, known := effect[i.id]; known && i.id != "" {
			at = min(at, first)
		}
		before[at] = append(before[at], i)
	}
	all := make([]*item, 0, len(placed)+len(floating))
	for at, i := range placed {
		all = append(append(all, before[at]...), i)
	}
	return append(all, before[len(placed)]...)
}
