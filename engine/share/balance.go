package share

import (
	"runtime"
	"strings"
	"sync/atomic"
	"weak"
)

// balance is a Budget's record of the bytes reserved by one holder. It points to the
// Account weakly, so that the garbage collector reports when no caller uses the account
// any more. Only then may the record be deleted. Deleting it as soon as it holds zero
// bytes would be wrong: a request that has taken nothing yet would keep the old account
// while later requests got a new one, and the holder would have two shares.
type balance struct {
	holder  string
	held    *atomic.Int64 // changed only through a live Account
	account weak.Pointer[Account]
	budget  weak.Pointer[Budget] // weak, since a budget may lead to its accounts
}

// Account returns the account through which a holder reserves bytes of the budget. Calls
// return the same account for as long as any caller keeps a reference to it. The budget
// forgets a holder once it has no bytes reserved and its account is unreferenced (R3507).
func (b *Budget) Account(holder string) *Account {
	if a, _ := b.find(holder); a != nil {
		return a
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	a, held := b.find(holder)
	if a != nil {
		return a
	}
	if held == nil {
		held = new(atomic.Int64)
	}
	a = &Account{budget: b, holder: strings.Clone(holder), held: held}
	entry := &balance{holder: a.holder, held: held, account: weak.Make(a), budget: weak.Make(b)}
	b.accounts.Store(a.holder, entry)
	runtime.AddCleanup(a, (*balance).forgetIfEmpty, entry)
	return a
}

// find returns a holder's live account or nil, and its bytes or nil.
func (b *Budget) find(holder string) (*Account, *atomic.Int64) {
	value, found := b.accounts.Load(holder)
	if !found {
		return nil, nil
	}
	entry := value.(*balance)
	return entry.account.Value(), entry.held
}

// forgetIfEmpty runs after an Account was garbage collected, and deletes the budget's
// record of it, entry, unless bytes are still reserved. If the same holder has a newer
// account by then, that has its own record, which stays.
func (entry *balance) forgetIfEmpty() {
	b := entry.budget.Value()
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if entry.held.Load() == 0 {
		b.accounts.CompareAndDelete(entry.holder, entry)
	}
}

// add changes what the holder has.
func (a *Account) add(n int64) {
	a.held.Add(n)
	runtime.KeepAlive(a) // or the balance could be forgotten just before the change
}
