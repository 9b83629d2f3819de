package session

import (
	"sync"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Lender spares a reader the copies of packed entries. What it lends refers to whole blocks, and
// is overwritten after Return, so the reader may keep nothing of it, not even a string. It
// belongs to one goroutine at a time.
type Lender struct {
	entries []*stream.Entry
	lent    int
}

// A spare lender still refers to blocks, so the collector must be able to take it.
var lenders = sync.Pool{New: func() any { return new(Lender) }}

// NewLender returns a lender that has lent nothing. Any goroutine.
func NewLender() *Lender { return lenders.Get().(*Lender) }

// Return takes back all that was lent. The lender must not be used afterwards.
func (l *Lender) Return() {
	clear(l.entries[l.lent:]) // or a lender in constant use would keep old blocks for ever
	l.entries = l.entries[:l.lent]
	l.reuse()
	lenders.Put(l)
}

// reuse lets the next entries overwrite those that were lent.
func (l *Lender) reuse() { l.lent = 0 }

// lend returns the entry of a record, in memory that is used again.
func (l *Lender) lend(p Packer, record string) *stream.Entry {
	if l.lent == len(l.entries) {
		l.entries = append(l.entries, nil)
	}
	e := p.Unpack(record, l.entries[l.lent])
	l.entries[l.lent] = e
	l.lent++
	return e
}
