package client

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestReconnectorPacesAndReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reports []string
		r := NewReconnector(Pause, func(kind NoticeKind, reason string) { reports = append(reports, fmt.Sprint(kind == Lost, " ", reason)) })
		wait := func(failure error, least, most float64) {
			t.Helper()
			start := time.Now()
			err := r.Wait(t.Context(), failure)
			if d := time.Since(start).Seconds(); err != nil || d < least || d > most {
				t.Errorf("waited %v s, want %v to %v: %v", d, least, most, err)
			}
		}
		down := errors.New("down")
		for _, most := range []float64{1, 2, 4, 8, 16, 30, 30} {
			wait(down, most/2, most)
		}
		if !r.Connected() || r.Connected() {
			t.Error("only the first connection ends the outage")
		}
		wait(down, 15, 30) // a short connection does not reset the back-off
		r.Connected()
		time.Sleep(stable)
		wait(down, 0.5, 1)
		wait(&Busy{Status: 502, After: 40 * time.Second}, 40, 40.5)
		r.Retry = 24 * time.Hour
		wait(down, 600, 600.5)
		want := []string{"false down", "true down", "true down", "false the relay answers 502 Bad Gateway", "false down"}
		if !slices.Equal(reports, want) {
			t.Errorf("reports %q, want %q", reports, want)
		}
	})
}
