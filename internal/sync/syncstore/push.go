package syncstore

import (
	"fmt"
	"strings"
	"unsafe"
)

// pushRequest stores one push (S18 to S25).
type pushRequest struct {
	Push
	done   func(PushResult, error)
	result PushResult
	added  int64
	freed  Reclaimed // the superseded events that made room for it
	head   int64     // the highest sequence number assigned
	compactOnce
}

// compactable is a request that fails for lack of room only after its owner has
// been compacted (S23a).
type compactable interface {
	owner() string
	// mayCompact reports true on the first call only.
	mayCompact() bool
}

// compactOnce implements mayCompact.
type compactOnce struct{ compacted bool }

func (c *compactOnce) mayCompact() bool {
	first := !c.compacted
	c.compacted = true
	return first
}

func (p *pushRequest) owner() string { return p.Owner }

func (p *pushRequest) bytes() int64 { return p.Bytes }

func (p *pushRequest) apply(w *writer) (bool, error) {
	p.result, p.added = PushResult{}, 0
	p.freed = Reclaimed{}
	a, err := w.admit(p.Auth)
	if err != nil || p.Events == nil {
		return false, err
	}
	// Until the owner is compacted, the first byte over a limit ends the attempt.
	// After that, few events are left that the push can supersede.
	_, compacted := w.compactedOwners[p.Owner]
	lastAttempt := compacted || p.compacted
	var streams int64
	seen := make(map[string]struct{})
	for e, err := range p.Events {
		if err != nil {
			return false, fmt.Errorf("store: reading a push: %w", err)
		}
		stored, err := p.insert(w, &e)
		if err != nil {
			return false, err
		}
		if !stored {
			p.result.Duplicate++
			continue
		}
		p.result.Accepted++
		p.added += int64(len(e.Envelope))
		if err := w.checkQuota(&a, p.added); err != nil && !lastAttempt {
			return false, err
		}
		isNew, err := w.newStream(p.Owner, &e, seen)
		if err != nil {
			return false, err
		}
		if isNew {
			streams++
		}
	}
	if p.result.Accepted == 0 {
		return false, nil
	}
	if err := p.makeRoom(w, &a, seen); err != nil {
		return false, err
	}
	net := p.added - p.freed.ReclaimedBytes
	w.cur.total += net
	w.pages += 4 + 2*int64(p.result.Accepted) + p.added/4096
	return false, w.db.Exec(`UPDATE owners SET stored_bytes = stored_bytes + ?,
		event_count = event_count + ?, stream_count = stream_count + ? WHERE owner_id = ?`,
		net, int64(p.result.Accepted)-p.freed.DeletedEvents, streams, p.Owner)
}

const deleteSuperseded = `DELETE FROM events WHERE seq IN (
	SELECT seq FROM events INDEXED BY events_stream WHERE owner_id = ? AND stream_id = ?
	ORDER BY event_id DESC LIMIT -1 OFFSET 1) RETURNING bytes`

// makeRoom compacts the streams of a push that exceeds a limit, and fails if it
// still does (S23b). A push that adds nothing on balance always passes, so that
// an owner can get back below a limit that was lowered.
func (p *pushRequest) makeRoom(w *writer, a *account, streams map[string]struct{}) error {
	if w.checkQuota(a, p.added) == nil {
		return nil
	}
	for stream := range streams {
		n, size, err := w.deleteRows(deleteSuperseded, p.Owner, stream)
		if err != nil {
			return err
		}
		p.freed.DeletedEvents += n
		p.freed.ReclaimedBytes += size
	}
	if p.added <= p.freed.ReclaimedBytes {
		return nil
	}
	return w.checkQuota(a, p.added-p.freed.ReclaimedBytes)
}

// insert stores an event under the next number unless it is a duplicate (S22).
// The unique index detects those, even within the request.
func (p *pushRequest) insert(w *writer, e *Event) (stored bool, err error) {
	n, err := w.next()
	if err != nil {
		return false, err
	}
	var stream any
	if e.Stream != "" {
		stream = e.Stream
	}
	changed, err := w.db.Change(`INSERT INTO events
		(seq, owner_id, event_id, stream_id, bytes, envelope, received_at)
		VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT (owner_id, event_id) DO NOTHING`,
		n, p.Owner, e.ID, stream, len(e.Envelope), unsafeString(e.Envelope), w.timestamp)
	if err != nil || changed == 0 {
		return false, err
	}
	p.head = n
	return true, w.take(n)
}

// newStream reports whether the event just stored is the only one of its
// stream.
func (w *writer) newStream(owner string, e *Event, seen map[string]struct{}) (bool, error) {
	if e.Stream == "" {
		return false, nil
	}
	if _, ok := seen[e.Stream]; ok {
		return false, nil
	}
	seen[strings.Clone(e.Stream)] = struct{}{}
	others, err := w.db.Int(`SELECT EXISTS (SELECT 1 FROM events INDEXED BY events_stream
		WHERE owner_id = ? AND stream_id = ? AND event_id <> ?)`, owner, e.Stream, e.ID)
	return others == 0, err
}

// unsafeString returns b as a string without copying; SQLite copies it while
// binding.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func (p *pushRequest) committed(w *writer) {
	w.s.stats.pushed(p.result, p.added)
	w.s.stats.compacted(p.freed.DeletedEvents, p.freed.ReclaimedBytes)
	if p.result.Accepted > 0 {
		delete(w.compactedOwners, p.Owner)
		w.notify(Notice{Owner: p.Owner, Head: p.head})
	}
}

func (p *pushRequest) answer(_ *writer, err error) {
	if err != nil {
		p.result = PushResult{}
	}
	p.done(p.result, err)
}

func (w *writer) notify(n Notice) {
	if w.s.cfg.Notify != nil {
		w.s.cfg.Notify(n)
	}
}
