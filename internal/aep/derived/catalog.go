package derived

import (
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// stored returns a session's summary if it is not in memory. Data is nil if there is none.
// It blocks.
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

// LoadSummary brings a session's summary back into memory, so that the next event or claim
// continues it instead of beginning another (R1602). It blocks. It must not overlap a
// read-back's start or the applying of a record.
func (d *State) LoadSummary(f *hub.Fleet, session string) {
	it, err := d.stored(f, session)
	if err == nil && it.Data != nil {
		err = d.catchUpTotals(f, it)
	}
	if err == nil && it.Data != nil {
		err = f.Summaries.Load(it)
	}
	if err == nil {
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

// LoadOwner reads a session's owner from the catalog. It takes a summary that cannot be read
// for none, as LoadSummary will. It blocks, and must not overlap the applying of a record.
func (d *State) LoadOwner(f *hub.Fleet, session string) {
	it, _ := d.stored(f, session)
	f.Summaries.NoteLoadedOwner(session, it)
}

// TableOf returns a table with a session's summary, if there is one: the fleet's, or a
// scratch table. It blocks.
func (d *State) TableOf(f *hub.Fleet, session string) (*summary.Table, error) {
	it, err := d.stored(f, session)
	if err != nil || it.Data == nil {
		return f.Summaries, err
	}
	scratch := f.Summaries.Scratch()
	return scratch, scratch.Load(it)
}
