package share

import (
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// These tests run on synctest's clock, where a sleep stands for work of an exact cost.

func workFor(d time.Duration) func(*Turn) {
	return func(turn *Turn) {
		for range d / time.Millisecond {
			time.Sleep(time.Millisecond)
			turn.Yield()
		}
	}
}

// Covers R1845.
func TestHoldersGetEqualTimeWhateverTheirWorkCosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := NewTurns(1, nil)
		var wg sync.WaitGroup
		var heavy, light atomic.Int64
		for range 100 {
			wg.Go(func() { turns.Do("heavy", func(*Turn) { time.Sleep(10 * time.Millisecond); heavy.Add(10) }) })
			wg.Go(func() { turns.Do("light", func(*Turn) { time.Sleep(time.Millisecond); light.Add(1) }) })
		}
		time.Sleep(150 * time.Millisecond)
		if h, l := heavy.Load(), light.Load(); h < 60 || l < 60 {
			t.Errorf("of 150 ms, one holder got %d and the other %d", h, l)
		}
		wg.Wait()
	})
}

// Covers R1845 and R1849.
func TestLongWorkGivesWayAndItsHolderIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var held []string
		turns := NewTurns(1, func(name string) { held = append(held, name) })
		for range 4 {
			turns.Go("heavy", workFor(200*time.Millisecond))
		}
		for range 10 {
			time.Sleep(50 * time.Millisecond)
			began := time.Now()
			turns.Do("light", workFor(3*time.Millisecond))
			if took := time.Since(began); took > 3*time.Millisecond+3*Slice {
				t.Errorf("3 ms of work took %v", took)
			}
		}
		if n := turns.Waiting("heavy"); n != 1 {
			t.Errorf("%d wait: a holder's next work must not begin while its last is suspended", n)
		}
		turns.Do("heavy", func(*Turn) {})
		if !slices.Equal(slices.Compact(held), []string{"heavy"}) {
			t.Errorf("held: %v", held)
		}
	})
}

func TestAHolderThatIsAloneHasAllSlotsAndIsNotHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := NewTurns(3, func(string) { t.Error("it is held") })
		var wg sync.WaitGroup
		began := time.Now()
		for range 6 {
			wg.Go(func() { turns.Do("alone", workFor(100*time.Millisecond)) })
		}
		wg.Wait()
		if took := time.Since(began); took != 200*time.Millisecond {
			t.Errorf("it took %v", took)
		}
	})
}

func TestSuspendedWorkIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := NewTurns(1, nil)
		var wg sync.WaitGroup
		begun, most := 0, 0
		for i := range 3 * maxSuspended {
			wg.Add(1)
			turns.Go(strconv.Itoa(i), func(turn *Turn) {
				defer wg.Done()
				begun++
				most = max(most, begun)
				workFor(10 * time.Millisecond)(turn)
				begun--
			})
		}
		wg.Wait()
		if most != maxSuspended+1 {
			t.Errorf("%d had begun at once", most)
		}
	})
}

func TestAPanicFreesTheSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := NewTurns(1, nil)
		func() {
			defer func() { _ = recover() }()
			turns.Do("a", func(*Turn) { panic("broken") })
		}()
		ran := false
		turns.Do("a", func(*Turn) { ran = true })
		if !ran {
			t.Error("later work did not run")
		}
	})
}
