package share

import (
	"sync"
	"sync/atomic"
)

// Budget is a limit on bytes, with an [Account] for each holder. A holder can allocate
// until it uses as much as remains free. So a single holder gets half of the limit, n
// holders that grow together get 1/(n+1) of it each, and a holder that uses little is
// the last to be refused (R1830).
type Budget struct {
	// Undivided, if set, reports whether there can be only one holder, which may then
	// take everything. It must not block. Set it before use.
	Undivided func() bool
	// OnRefusal, if set, is called whenever Admit or Take fails because the holder has
	// used up its share. It must not block. Set it before use.
	OnRefusal func(holder string)
	// Overdraft lets one item exceed the limit; see [Account.TakeFor]. Set it before use.
	Overdraft bool

	limit    int64
	used     atomic.Int64
	debtor   atomic.Pointer[Account] // the holder that may overdraw, or nil
	accounts sync.Map                // *balance by holder; written under mu
	mu       sync.Mutex              // nothing is locked under it
}

// NewBudget returns a budget of limit bytes.
func NewBudget(limit int64) *Budget { return &Budget{limit: limit} }

// LimitBytes returns the limit.
func (b *Budget) LimitBytes() int64 { return b.limit }

// UsedBytes returns what is reserved.
func (b *Budget) UsedBytes() int64 { return b.used.Load() }

// Divided reports whether holders are limited to their shares.
func (b *Budget) Divided() bool { return b.Undivided == nil || !b.Undivided() }

// Take reserves n bytes for no holder, and reports whether the limit allowed it.
func (b *Budget) Take(n int64) bool { return b.take(nil, n) }

func (b *Budget) take(a *Account, n int64) bool {
	if b.used.Add(n)-b.forgivenBytes(a) <= b.limit {
		return true
	}
	b.used.Add(-n)
	return false
}

// Give returns n bytes that Take reserved.
func (b *Budget) Give(n int64) { b.used.Add(-n) }

// Account tracks the bytes that one holder has reserved in a Budget. Checking for room
// and reserving are separate steps, so concurrent callers may all see the same free
// room. HasRoom followed by Charge can therefore exceed the limit, whereas Take never
// does.
type Account struct {
	budget *Budget
	holder string
	held   *atomic.Int64 // shared with its balance
}

// Holder returns the holder's name.
func (a *Account) Holder() string { return a.holder }

// HeldBytes returns what the holder has reserved.
func (a *Account) HeldBytes() int64 { return a.held.Load() }

// HasRoom reports whether the holder may take more.
func (a *Account) HasRoom() bool { return a.HasRoomBeside(0) }

// HasRoomBeside reports whether the account may reserve more, like HasRoom, but ignores n
// of the bytes that it has reserved already. A caller passes the current size of an item
// that is still growing, so that the item's own size never stops it.
func (a *Account) HasRoomBeside(n int64) bool {
	b := a.budget
	free := b.limit - b.used.Load() + b.forgivenBytes(a) + n
	return a.held.Load()-n < free || (free > 0 && !b.Divided())
}

// Admit is like HasRoom, but also calls OnRefusal if there is no room. Use it where a
// false result refuses a request.
func (a *Account) Admit() bool {
	room := a.HasRoom()
	if !room && a.budget.OnRefusal != nil {
		a.budget.OnRefusal(a.holder)
	}
	return room
}

// Take reserves n bytes if the holder has room and they fit the limit, and reports
// whether it did.
func (a *Account) Take(n int64) bool {
	if !a.Admit() || !a.budget.take(a, n) {
		return false
	}
	a.add(n)
	return true
}

// Charge reserves n bytes, even beyond the limit. Calling HasRoom and then Charge
// admits an item of any size.
func (a *Account) Charge(n int64) {
	a.budget.used.Add(n)
	a.add(n)
}

// Give returns n bytes that Take or Charge reserved.
func (a *Account) Give(n int64) { a.Charge(-n) }
