package listing

import (
	"runtime"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

const (
	// rowsPerTurn is how many rows of the live session list are updated for one fleet before
	// another fleet may have a turn. It bounds how long a large fleet can delay a small one's rows.
	rowsPerTurn = 64
	// loopPoll is how often a table that waits for the loops to match its rows checks their
	// progress.
	loopPoll = 500 * time.Microsecond
	// heldRows is the backlog of row updates above which a fleet is reported as being delayed by
	// others, when a fleet with a smaller backlog is served before it (R1849). A backlog of a few
	// times rowsPerTurn is normal, and not worth reporting.
	heldRows = 256
)

// backlog has the changed sessions whose rows in the session list a fleet's table has yet to
// update. Changes to questions are urgent; routine ones are fetched for a periodic update or a
// snapshot. The table fetches more of either kind only when it has applied the earlier ones, so the
// limits on the number of session summaries also bound the backlog.
type backlog struct {
	urgent  []string // sessions whose questions have changed
	routine []string // those of a tick, or those that a snapshot waits for
	ticking bool     // routine is a tick's
	tickDue bool
	filled  bool // the table has got its first rows

	asked   []*snapshotRound // wait for changes that are not taken yet
	covered []*snapshotRound // wait for routine

	flow      share.Flow
	queued    bool          // in Watches.queue or Watches.ahead
	sweepTime time.Duration // of the latest tick
	// appended has the log's next position after the last two turns that had entries.
	appended [2]stream.Pos
}

func (b *backlog) size() int { return len(b.urgent) + len(b.routine) }

// enqueue schedules a turn (one batch of row updates) for a fleet's table, if it has work. The
// event loops match all fleets' log entries against subscribers in log order, so one fleet's rows
// could delay another's. On a relay with several fleets, a table therefore waits until the loops
// have processed all but its latest batch (R1848).
func (t *Watches) enqueue(table *rowTable) {
	hasWork := table.size() > 0 || table.tickDue || len(table.asked) > 0
	if table.queued || !hasWork {
		return
	}
	table.queued = true
	if table.size() > 0 && len(t.hub.All()) > 1 && !t.store.Matched(table.appended[0]) {
		t.ahead = append(t.ahead, table)
	} else {
		t.queue.Push(&table.flow, 0, table)
	}
}

// pollLoops queues the tables with which the loops have caught up.
func (t *Watches) pollLoops() {
	ahead := t.ahead
	t.ahead = nil
	for _, table := range ahead {
		table.queued = false
		if t.tables[table.fleet] == table {
			t.enqueue(table)
		}
	}
}

// takeTurn does a piece of the work of the table that is due first, and charges its time.
func (t *Watches) takeTurn() {
	table, began := t.queue.Pop(), time.Now()
	table.queued = false
	if t.tables[table.fleet] != table { // nobody watches it any more
		return
	}
	if last := t.latest; last != nil && last.size() > max(heldRows, table.size()) {
		last.fleet.NoteHeld(hub.HeldForRows)
	}
	t.latest = table
	if len(table.routine) == 0 {
		table.takeRoutine()
	}
	t.sendRows(table)
	if len(table.routine) == 0 {
		table.filled = true
		t.advanceRounds(table.covered)
		table.covered = nil
	}
	t.queue.Charge(&table.flow, int64(time.Since(began)))
	t.enqueue(table)
	runtime.Gosched() // or the loops may wait for the end of a time slice
}

// advanceRounds records that one more fleet's table is up to date for each of rounds (groups of
// requests that share a snapshot), and sends the snapshots that were waiting only for that table.
func (t *Watches) advanceRounds(rounds []*snapshotRound) {
	for _, round := range rounds {
		round.behind--
		if round.behind == 0 {
			t.sendSnapshot(round)
		}
	}
}

// takeRoutine takes the changes for a tick or a snapshot, if one is due.
func (t *rowTable) takeRoutine() {
	if !t.tickDue && len(t.asked) == 0 {
		return
	}
	began := time.Now()
	names, incomplete := t.fleet.Summaries.TakeChanges(t.tickDue)
	if incomplete || !t.filled {
		names = t.allNames()
	}
	if len(t.asked) > 0 {
		names, t.urgent = slices.Concat(t.urgent, names), nil
	}
	if t.tickDue {
		t.sweepTime = time.Since(began)
	}
	t.routine = names
	t.ticking = t.tickDue
	t.tickDue = false
	t.covered, t.asked = t.asked, nil
}

// sendRows updates up to rowsPerTurn of a table's rows, and appends the changes to the in-memory
// log. Sessions whose questions have changed go first. But up to half of the batch is reserved for
// the changes from the periodic update, because only that update removes rows.
func (t *Watches) sendRows(table *rowTable) {
	urgent := takeFront(&table.urgent, max(rowsPerTurn/2, rowsPerTurn-len(table.routine)))
	list := table.update(nil, t, urgent, true)
	ofQuestions := len(list)
	list = table.update(list, t, takeFront(&table.routine, rowsPerTurn-len(urgent)), !table.ticking)
	if len(list) == 0 || (!table.filled && !t.coversAll) { // nobody follows the fleet yet
		return
	}
	if table.ticking && len(list) > ofQuestions {
		t.tickedAt = time.Now()
	}
	t.appendRows(list)
	table.appended = [2]stream.Pos{table.appended[1], t.hub.Events.Next()}
}

func (t *Watches) appendRows(list []*stream.Entry) {
	for len(list) > 0 && !t.store.IsShut() {
		list = t.store.AppendRows(list)
		t.store.Wake()
		if len(list) > 0 {
			time.Sleep(passGap) // for the loops to make room
		}
	}
}

// takeFront removes up to n names from the front of a list, and returns them.
func takeFront(list *[]string, n int) []string {
	n = min(n, len(*list))
	front := (*list)[:n]
	*list = (*list)[n:]
	if len(*list) == 0 {
		*list = nil
	}
	return front
}
