package usage

import (
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// A fleet keeps receipts for about its latest 16,000 sessions with usage, in about 3 MB. They
// are spread over pages, so that a save rewrites few of them.
const (
	receiptPages    = 64
	maxPageReceipts = 256
	// receiptDays outlasts the time for which an adapter resends.
	receiptDays = maxLateDays + 1
)

// receipts are those of one fleet. The zero value has none.
type receipts struct {
	pages map[int]*receiptPage
	since int64 // in Unix milliseconds; earlier receipts have expired
	// measured is the result of bytes, or 0 if a page may have changed since.
	measured int64
}

type receiptPage struct {
	bySession map[uint64]*receipt
	changes   uint32 // incremented by each change to the page
	// The value of changes with which the page was saved in the checkpoint, and in the bucket.
	saved, shared uint32
	outdated      bool   // the bucket's copy must be replaced, even without a change
	loaded        uint64 // a hash of the item that was loaded last
}

// SessionKey returns the hash under which a session has its receipt. It is stored.
func SessionKey(name string) uint64 { return xxhash.Sum64String(name) }

// HasReceipt reports whether the fleet's totals have counted usage of a session within about
// the last receiptDays.
func (b *FleetTotals) HasReceipt(session string) bool {
	key := SessionKey(session)
	b.mu.Lock()
	defer b.mu.Unlock()
	p := b.receipts.pages[int(key%receiptPages)]
	return p != nil && p.bySession[key] != nil
}

func (rs *receipts) page(number int) *receiptPage {
	rs.measured = 0
	if rs.pages == nil {
		rs.pages = map[int]*receiptPage{}
	}
	if rs.pages[number] == nil {
		rs.pages[number] = &receiptPage{bySession: map[uint64]*receipt{}}
	}
	return rs.pages[number]
}

// correct returns the part of an event's spending that the totals do not have yet.
func (rs *receipts) correct(at TimedPlace, s *Spending) Amounts {
	if s.Session == 0 {
		return s.Amounts
	}
	p := rs.page(int(s.Session % receiptPages))
	r := p.bySession[s.Session]
	switch {
	case r == nil:
		r = &receipt{session: s.Session, written: at}
		p.put(r)
	case r.written.covers(at): // a replay; the day itself skips the event if it has counted it
		return s.Amounts
	default:
		r.written = TimedPlace{at.Batch, at.Index, max(at.Millis, r.written.Millis)}
	}
	p.changes++
	return r.correct(s)
}

// put adds or replaces a receipt. A full page loses its oldest.
func (p *receiptPage) put(r *receipt) {
	p.bySession[r.session] = r
	if len(p.bySession) <= maxPageReceipts {
		return
	}
	oldest := r
	for _, other := range p.bySession {
		if other.written.compare(oldest.written) < 0 {
			oldest = other
		}
	}
	delete(p.bySession, oldest.session)
}

// expire removes the receipts from before a time, and reports whether a stored one has gone.
func (rs *receipts) expire(millis int64) (due bool) {
	rs.since = millis
	rs.measured = 0
	for _, p := range rs.pages {
		changes := p.changes
		for session, r := range p.bySession {
			if r.written.Millis < millis {
				delete(p.bySession, session)
				p.changes++
				due = due || r.written.Batch != 0
			}
		}
		if p.changes != changes && len(p.bySession) == 0 {
			p.bySession = map[uint64]*receipt{} // a map never shrinks
		}
	}
	return due
}

// pack returns nil for an empty page.
func (p *receiptPage) pack() []byte {
	if len(p.bySession) == 0 {
		return nil
	}
	list := make([]receipt, 0, len(p.bySession))
	for _, session := range slices.Sorted(maps.Keys(p.bySession)) {
		list = append(list, *p.bySession[session])
	}
	return fields.Write(formatVersion, func(c *fields.Codec) { describeReceipts(c, &list) })
}

func describeReceipts(c *fields.Codec, list *[]receipt) {
	fields.List(c, list, func(c *fields.Codec, r *receipt) { r.describe(c) })
	c.Require(len(*list) <= maxPageReceipts)
}

// merge reads a stored page of receipts, and takes those that are newer than the ones in
// memory. merge ignores receipts that were updated after the history's batch upTo: this node
// has yet to read those events, and only its older receipt can tell which of them are resends.
// It reports whether the stored page needs no rewrite, because it lacks nothing and has no
// expired receipt.
func (rs *receipts) merge(number int, data []byte, upTo uint64) (mayStay bool) {
	p := rs.page(number)
	var list []receipt
	if fields.Read(data, formatVersion, func(c *fields.Codec) { describeReceipts(c, &list) }) != nil {
		return false
	}
	mayStay = true
	stored := make(map[uint64]TimedPlace, len(list))
	for _, r := range list {
		stored[r.session] = r.written
		own := p.bySession[r.session]
		isLater := own == nil || r.written.compare(own.written) > 0
		if r.written.Millis < rs.since {
			mayStay = false
		} else if isLater && r.written.Batch <= upTo {
			p.put(&r)
		}
	}
	for session, own := range p.bySession {
		if own.written.compare(stored[session]) > 0 {
			mayStay = false
		}
	}
	return mayStay
}
