package share

// TakeFor is like Take, for an item, such as a request, that has already reserved about
// itemBytes.
//
// In a budget with Overdraft, one item at a time may grow beyond the share of its holder
// and beyond the limit, provided that the holder's other items use less than a quarter
// of the limit. So a budget can be smaller than the largest item, whose size the caller
// must bound. While the item is that large, its holder's other items are refused, and
// the other holders share half of the limit.
func (a *Account) TakeFor(itemBytes, n int64) bool {
	b := a.budget
	if !b.Overdraft {
		return a.Take(n)
	}
	held := a.held.Load()
	hasLittleElse := held-itemBytes < b.limit/4
	if held+n > b.limit/4 && hasLittleElse && b.lendTo(a) {
		a.Charge(n)
		return true
	}
	return a.Take(n)
}

// lendTo makes a the debtor, the one account that may exceed the limit, and reports
// whether it could. It fails while another debtor still holds more than a quarter of
// the limit.
func (b *Budget) lendTo(a *Account) bool {
	debtor := b.debtor.Load()
	if debtor == a {
		return true
	}
	isTaken := debtor != nil && debtor.held.Load() > b.limit/4
	return !isTaken && b.debtor.CompareAndSwap(debtor, a)
}

// forgivenBytes returns how many reserved bytes are ignored when deciding whether account
// a has room. One account, the debtor, may exceed the budget's limit. What it holds
// beyond half of the limit is ignored, so that it does not lock the others out. For the
// debtor itself nothing is ignored. a may be nil.
func (b *Budget) forgivenBytes(a *Account) int64 {
	debtor := b.debtor.Load()
	if debtor == nil || debtor == a {
		return 0
	}
	return max(debtor.held.Load()-b.limit/2, 0)
}

// Exhausted reports whether no holder has room.
func (b *Budget) Exhausted() bool { return b.used.Load()-b.forgivenBytes(nil) >= b.limit }
