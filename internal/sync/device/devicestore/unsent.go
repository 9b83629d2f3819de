package devicestore

import "github.com/sluice-relay/sluice/codec/synccrypt"

// selectUnsentRow finds a row that differs from the given data, is queued for a
// given number of relays, and is not in the seen set. Seeds count only on request.
const selectUnsentRow = `SELECT count(*) FROM rows WHERE change = ? AND data IS NOT ?
	AND NOT EXISTS (SELECT 1 FROM seen WHERE hlc = rows.hlc)
	AND ? = (SELECT count(*) FROM relays r CROSS JOIN owed o ON o.relay = r.id AND o.hlc = rows.hlc WHERE o.seed = 0 OR ?)`

// threatensUnsent reports whether applying e would discard an unsent edit: one
// that was made here, and that no relay has returned (D32).
//
// An acknowledged edit still counts, because a sync pushes before it pulls. A
// relay returns events in the order in which it got them, so e arrives first
// only if its author did not have the edit from that relay.
func (in *pageTx) threatensUnsent(e *Event) (bool, error) {
	if !in.hasQueued() || formatTable(e.Table) { // devices rewrite those tables' rows by themselves
		return false, nil
	}
	old, err := in.current(e.Key)
	if err != nil || old.Change == 0 || old.HLC >= e.ID || in.had[old.HLC] {
		return false, err
	}
	h, err := synccrypt.ParseHLC(old.HLC)
	if err != nil {
		return false, err
	}
	// An edit that was made while the device had no relay is only a seed. So is every
	// delivered row at a new relay, and only the seen set tells them apart. That set
	// is trimmed, and a re-key, which starts a new generation, empties it.
	seedsCount := h.Device == in.device && old.HLC >= in.lowest && in.relay.generation == 1
	n, err := in.Int(selectUnsentRow, old.Change, e.Data, len(in.relays), seedsCount)
	return n > 0, err
}
