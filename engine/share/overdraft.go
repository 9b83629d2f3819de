package share

// TakeFor is Take for an item, such as a request, that has taken about itemBytes so far.
//
// In a budget with Overdraft, one item at a time may grow beyond its holder's share and
// the limit, if the holder has little else. So a budget can be smaller than the largest
// item, whose size the caller bounds. Meanwhile that holder's other items are refused,
// and the other holders have half of the limit.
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

// lendTo makes a the debtor, unless another holder is and still needs to be.
func (b *Budget) lendTo(a *Account) bool {
	debtor := b.debtor.Load()
	if debtor == a {
		return true
	}
	isTaken := debtor != nil && debtor.held.Load() > b.limit/4
	return !isTaken && b.debtor.CompareAndSwap(debtor, a)
}

// forgivenBytes returns the part of the reserved bytes that does not count against a,
// which may be nil: what the debtor holds beyond half of the limit.
func (b *Budget) forgivenBytes(a *Account) int64 {
	debtor := b.debtor.Load()
	if debtor == nil || debtor == a {
		return 0
	}
	return max(debtor.held.Load()-b.limit/2, 0)
}

// Exhausted reports whether no holder has room.
func (b *Budget) Exhausted() bool { return b.used.Load()-b.forgivenBytes(nil) >= b.limit }
