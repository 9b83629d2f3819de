package share

import (
	"runtime"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// awaitHolders collects garbage until the budget knows at most n holders.
func awaitHolders(t *testing.T, b *Budget, n int) {
	t.Helper()
	for deadline := time.Now().Add(10 * time.Second); ; runtime.GC() {
		known := 0
		for range b.accounts.Range {
			known++
		}
		if known <= n {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the budget knows %d holders, want %d", known, n)
		}
	}
}

// Covers R3507.
func TestBudgetForgetsOnlyEmptyUnusedAccounts(t *testing.T) {
	b := NewBudget(1000)
	kept := b.Account("kept")
	b.Account("owing").Charge(7)
	for i := range 1000 {
		a := b.Account(strconv.Itoa(i))
		a.Charge(1)
		a.Give(1)
	}
	awaitHolders(t, b, 2)
	if b.Account("kept") != kept {
		t.Error("an account that is in use was replaced")
	}
	if got := b.Account("owing").HeldBytes(); got != 7 {
		t.Errorf("an account that nobody kept holds %d bytes, want 7", got)
	}
	b.Account("owing").Give(7)
	awaitHolders(t, b, 0)
	runtime.KeepAlive(b)
}

func TestForgettingLosesNoCharge(t *testing.T) {
	b := NewBudget(1000)
	var holders sync.WaitGroup
	for i := range 4 {
		holders.Go(func() {
			name := strconv.Itoa(i % 2)
			for range 20 {
				b.Account(name).Charge(1)
				runtime.GC()
				if got := b.Account(name).HeldBytes(); got < 1 || got > 2 {
					t.Errorf("%s holds %d bytes, want 1 or 2", name, got)
				}
				b.Account(name).Give(1)
				runtime.GC()
			}
		})
	}
	holders.Wait()
	awaitHolders(t, b, 0)
}

// Covers R3507.
func TestTurnsForgetOnlyIdleHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := NewTurns(2, nil)
		do := func(name string) { turns.Do(name, func(*Turn) {}) }
		for i := range 1000 {
			do(strconv.Itoa(i))
		}
		end := make(chan struct{})
		defer close(end)
		turns.Go("working", func(*Turn) { <-end })
		time.Sleep(59 * time.Second)
		do("recent")
		time.Sleep(time.Second)
		do("last")
		if h := turns.holders; len(h) != 3 || h["working"] == nil || h["recent"] == nil {
			t.Errorf("%d holders are known, want working, recent and last", len(h))
		}
	})
}
