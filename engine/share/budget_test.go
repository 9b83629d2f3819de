package share

import (
	"slices"
	"testing"
)

// fill takes a byte for each account in turn until all are refused.
func fill(accounts ...*Account) {
	for more := true; more; {
		more = false
		for _, a := range accounts {
			more = a.Take(1) || more
		}
	}
}

// Covers R1830.
func TestHoldersGetEqualShares(t *testing.T) {
	for n := range int64(4) {
		b := NewBudget(120)
		var accounts []*Account
		for _, name := range []string{"a", "b", "c", "d"}[:n+1] {
			accounts = append(accounts, b.Account(name))
		}
		fill(accounts...)
		for _, a := range accounts {
			if got, want := a.HeldBytes(), 120/(n+2); got != want {
				t.Errorf("one of %d holders has %d bytes, want %d", n+1, got, want)
			}
		}
		if !b.Account("late").Take(10) {
			t.Errorf("%d holders left nothing for another", n+1)
		}
	}
}

// Covers R1830.
func TestTheLargestHolderIsRefusedAndNamed(t *testing.T) {
	b := NewBudget(100)
	var refused []string
	b.OnRefusal = func(holder string) { refused = append(refused, holder) }
	large, small := b.Account("large"), b.Account("small")
	fill(large)
	if small.Take(51) || !small.Take(20) || large.Take(1) {
		t.Errorf("the holders have %d and %d bytes, want 50 and 20", large.HeldBytes(), small.HeldBytes())
	}
	if !slices.Equal(refused, []string{"large", "large"}) {
		t.Errorf("refused: %q", refused)
	}
	if !large.HasRoomBeside(50) {
		t.Error("a holder's only item cannot grow")
	}
	b.Account("large").Give(50)
	small.Give(20)
	if b.UsedBytes() != 0 || !large.HasRoom() {
		t.Errorf("%d bytes are still reserved", b.UsedBytes())
	}
}

// Covers R1830.
func TestAnUndividedBudgetGoesToOneHolder(t *testing.T) {
	b := NewBudget(100)
	b.Undivided = func() bool { return true }
	a := b.Account("only")
	fill(a)
	if a.HeldBytes() != 100 || a.HasRoom() {
		t.Errorf("the holder has %d bytes, want 100 and no room", a.HeldBytes())
	}
}
