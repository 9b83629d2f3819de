package aepwsserver

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
)

// store is the part of *aepwsstore.Log that delivery uses. Safe for concurrent
// use; Page and Refresh block.
type store interface {
	State() aepwsstore.State
	Page(after int64, maxEvents int, maxBytes int64, dst []aepwsstore.Stored) ([]aepwsstore.Stored, error)
	Refresh() error
	DeadLetter(d aepwsstore.DeadLetter, done func(error))
}

// jobs runs work off the loops: a *loop.Jobs.
type jobs interface {
	Submit(l *loop.Loop, work func() (completion func())) error
}

type hubSettings struct {
	maxSubscriptions int    // per session
	sendQueue        int    // backlog limit of a best_effort subscription, in events (B60)
	retention        string // the retention limits, as a suffix for error messages
	tailEntries      int
	tailBytes        int64
	cacheBytes       int64
}

// hub holds the newest events and one feed per loop. Its methods are safe for
// concurrent use unless they say otherwise.
type hub struct {
	// Immutable after the last addFeed.
	cfg   hubSettings
	store store
	jobs  jobs
	tail  *tail
	cache *blockCache
	feeds []*feed
	began time.Time // zero of the windows' clock

	erasures     erasures
	largeTexts   stream.LargeFrames[textKey] // read from the log, or compressed
	mediumFrames stream.LargeFrames[frameKey]
	counts       hubCounts
}

// hubCounts has the counters that Deliveries describes.
type hubCounts struct {
	subscriptions      atomic.Int64
	created            atomic.Int64
	rejected           atomic.Int64
	delivered          atomic.Int64
	replayed           atomic.Int64
	redelivered        atomic.Int64
	dropped            atomic.Int64
	tooSlow            atomic.Int64
	failed             atomic.Int64
	pages              atomic.Int64
	tested             atomic.Int64 // events tried for subscriptions that are behind
	letters            atomic.Int64 // dead letters stored
	lettersSkipped     atomic.Int64
	lettersUndelivered atomic.Int64
}

// newHub returns a hub over a log. Feeds are added before anything is served.
func newHub(cfg hubSettings, s store, j jobs) *hub {
	return &hub{
		cfg: cfg, store: s, jobs: j,
		tail:  newTail(s.State().Newest, cfg.tailEntries, cfg.tailBytes),
		cache: &blockCache{maxBytes: cfg.cacheBytes},
	}
}

// committed adds a commit's events, in order, to the tail. It runs on the log's
// goroutine.
func (h *hub) committed(batch []aepwsstore.Stored) {
	h.tail.append(batch)
	h.hideInTail(h.tail.next() - int64(len(batch)))
	h.wakeLoops()
}

// skipped moves the tail past events that left the log before this relay read
// them. The loops then end the subscriptions that were waiting for them. It runs
// on the log's goroutine.
func (h *hub) skipped(last int64) {
	h.tail.begin(last)
	h.wakeLoops()
}

func (h *hub) wakeLoops() {
	for _, f := range h.feeds {
		f.w.Loop().Wake()
	}
}

// evicted returns the highest number that has left the log and has passed
// through the tail: B51's E. Numbers are dense, so the next one is the oldest
// kept (AEPWSSTORE-2).
func (h *hub) evicted() int64 { return min(h.store.State().Evicted, h.tail.next()-1) }

const (
	// pageEvents and pageBytes bound what is read from the log at once.
	pageEvents = 256
	pageBytes  = 512 << 10
	// oldestTries limits the attempts to read the oldest event while retention
	// keeps removing it.
	oldestTries = 8
)

var errNoEvents = errors.New("expected events are missing from the log")

// page reads the events that follow a number. It blocks. Without an error there
// is at least one.
func (h *hub) page(after int64, events int) ([]*entry, error) {
	h.counts.pages.Add(1)
	rows, err := h.store.Page(after, events, pageBytes, nil)
	if errors.Is(err, aepwsstore.ErrEvicted) && h.evicted() <= after {
		// Another relay has evicted them. Callers resume from h.evicted.
		if err := h.store.Refresh(); err != nil {
			return nil, err
		}
	}
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, errNoEvents
	}
	var s aepws.Scanner
	list := make([]*entry, len(rows))
	for i := range rows {
		h.shareText(&rows[i])
		list[i] = newEntry(&s, &rows[i])
	}
	h.erasures.hide(list...)
	return list, nil
}

// storeLetter stores the dead letter of an event, then announces it to all loops (B58).
func (h *hub) storeLetter(original *entry, d aepwsstore.DeadLetter) {
	frame := textFrame(d.Text)
	d.IsWithdrawn = func() bool {
		h.erasures.hide(original) // it may be in neither the tail nor the cache
		return original.erased.Load()
	}
	h.store.DeadLetter(d, func(err error) {
		if err != nil {
			h.counts.lettersSkipped.Add(1)
			return
		}
		h.announceLetter(d.Fleet, d.Tenant, frame)
		h.counts.letters.Add(1)
	})
}

// announceLetter hands the frame of a stored dead letter to all loops.
func (h *hub) announceLetter(fleet, tenant string, frame []byte) {
	for _, f := range h.feeds {
		if f.w.Loop().Post(func() { f.deliverLetter(fleet, tenant, frame) }) != nil {
			h.counts.lettersUndelivered.Add(1)
		}
	}
}
