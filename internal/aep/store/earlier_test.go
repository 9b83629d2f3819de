package store_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// R3921: without a history, summaries and totals take their time from the last tick.
func TestAnEventJustAfterAnErasureIsNotEarlierData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewRightsRig(t)
		r.Store.Tick()
		erased := time.Now()
		time.Sleep(time.Millisecond)
		r.StartPost("blue", aeptest.StartOf("a", "s")).WantSoon(" 202 ")

		if place, err := r.Store.FindFleet("blue", erased); place != "" || err != nil {
			t.Errorf("found earlier data in %q: %v", place, err)
		}
		if place, _ := r.Store.FindFleet("blue", time.Now()); place == "" {
			t.Error("a later erasure finds nothing")
		}
	})
}

func TestEventsFollowAClockThatWasSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewRightsRig(t)
		r.Hub.StoredFleet("blue").NoteStored(time.Now().Add(time.Hour).UnixMilli())
		r.Store.Tick()
		r.StartPost("blue", aeptest.StartOf("a", "s")).WantSoon(" 202 ")

		if place, _ := r.Store.FindFleet("blue", time.Now()); place == "" {
			t.Error("the summary has a time in the future")
		}
	})
}
