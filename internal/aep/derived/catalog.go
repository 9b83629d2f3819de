package derived

import (
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// stored returns the encoded summary of a session that has been evicted from memory. It looks
// among the evicted summaries that wait to be saved, and then in the catalog. The item's Data
// is nil if there is none, or if the summary has not been evicted. It blocks.
func (d *State) stored(f *hub.Fleet, session string) (history.Item, error) {
	unsaved, cataloged := f.Summaries.Locate(session)
	catalog := d.catalog.Load()
	switch {
	case unsaved != nil:
		return *unsaved, nil
	case !cataloged || catalog == nil:
		return history.Item{}, nil
	}
	return (*catalog).Get(history.ItemKey{Kind: history.ItemSummary, Fleet: f.Name, Name: session})
}

// IsCataloged reports whether a session's summary has left memory and can be read. It blocks.
func (d *State) IsCataloged(f *hub.Fleet, session string) bool {
	it, err := d.stored(f, session)
	return err == nil && it.Data != nil
}

// LoadSummary loads a session's summary from the on-disk catalog on demand, so that the session's
// next event, or a publisher's claim to own it, continues that summary instead of starting a new
// one (R1602). If it cannot be read, it is forgotten, and the next summary counts as incomplete.
// LoadSummary blocks. It must not run during Open, or while a record is being applied.
func (d *State) LoadSummary(f *hub.Fleet, session string) {
	it, err := d.stored(f, session)
	if err == nil && it.Data != nil {
		err = d.catchUpTotals(f, it)
	}
	if err == nil && it.Data != nil {
		err = f.Summaries.Load(it)
	}
	if err == nil {
		if it.Data != nil && !d.recovering {
			d.hub.Summaries.NoteReloaded()
		}
		return
	}
	it.Name = session
	it.At = d.place
	it.Millis = time.Now().UnixMilli()
	f.Summaries.Forget(it)
	if skipped, ok := d.lines.Allow(time.Now()); ok {
		d.hub.Log.Warn("cannot read a session's summary from the checkpoint; it is incomplete from now on", "error", err,
			"session", termsafe.ForLog(session), "fleet", f.Name, "lines_left_out", skipped)
	}
}

// LoadOwner reads a session's owner from its summary in the on-disk catalog, and notes it in the
// fleet's table without loading the whole summary. It treats an unreadable summary as missing, as
// LoadSummary will. It blocks, and must not run while a record of the history is being applied.
func (d *State) LoadOwner(f *hub.Fleet, session string) {
	it, _ := d.stored(f, session)
	f.Summaries.NoteLoadedOwner(session, it)
}

// TableOf returns a table from which to read a session's summary. That is the fleet's own
// table, unless the summary has left memory: then it is loaded into a temporary table. It
// blocks.
func (d *State) TableOf(f *hub.Fleet, session string) (*summary.Table, error) {
	it, err := d.stored(f, session)
	if err != nil || it.Data == nil {
		return f.Summaries, err
	}
	scratch := f.Summaries.Scratch()
	return scratch, scratch.Load(it)
}
