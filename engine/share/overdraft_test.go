package share

import "testing"

// grow takes size for one item, a byte at a time, and returns how far it got.
func grow(a *Account, size int64) (taken int64) {
	for taken < size && a.TakeFor(taken, 1) {
		taken++
	}
	return taken
}

// Covers R2797.
func TestOneItemAtATimeMayExceedTheBudget(t *testing.T) {
	b := NewBudget(100)
	first, second := b.Account("a"), b.Account("b")
	if got := grow(first, 300); got != 50 {
		t.Fatalf("without an overdraft, an item got %d", got)
	}
	first.Give(50)

	b.Overdraft = true
	if got := grow(first, 300); got != 300 || b.Exhausted() {
		t.Fatalf("the item got %d; exhausted: %v", got, b.Exhausted())
	}
	if got := grow(first, 300); got != 0 {
		t.Errorf("a second item of the same holder got %d", got)
	}
	if got := grow(second, 300); got != 25 {
		t.Errorf("another holder got %d, want its share of the other half", got)
	}
	second.Give(25)
	first.Give(300)
	if got := grow(second, 300); got != 300 {
		t.Errorf("after the first item, the next got %d", got)
	}
}
