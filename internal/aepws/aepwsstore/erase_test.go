package aepwsstore

import (
	"bytes"
	"os"
	"sync/atomic"
	"testing"
	"time"
)

// Covers R3575.
func TestErasingAFleetKeepsTheNumbersAndTheOtherFleets(t *testing.T) {
	l := fresh(t)
	wantErr(t, "without a file", l.EraseFleet("a", time.Now()), nil)
	if l.Stats().Opened {
		t.Error("erasing has created the file")
	}
	var events []Event
	for _, fleet := range []string{"", "a", "ab"} {
		for _, tenant := range []string{"", "a", "\U0010ffff"} {
			e := ev("same")
			e.Fleet, e.Tenant = fleet, tenant
			add(t, l, e)
			events = append(events, e)
			done := make(chan error, 1)
			l.DeadLetter(DeadLetter{Fleet: fleet, Tenant: tenant, ID: "d", Text: e.Text}, func(err error) { done <- err })
			wantErr(t, "dead letter", <-done, nil)
		}
	}
	later := time.Now().Add(time.Hour)
	wantErr(t, "the default fleet", l.EraseFleet("", later), ErrInvalid)
	wantErr(t, "an earlier owner of the name", l.EraseFleet("ab", time.UnixMilli(1)), nil)
	wantErr(t, "erasing", l.EraseFleet("a", later), nil)
	wantErr(t, "repeating", l.EraseFleet("a", later), nil)

	page, err := l.Page(0, 100, 1<<20, nil)
	if err != nil || len(page) != len(events) {
		t.Fatalf("got %d events, %v", len(page), err)
	}
	var size int64
	for i, e := range events {
		isErased := page[i].Fleet == ErasedFleet && len(page[i].Text) == 0 && page[i].ID != e.ID
		again, err := try(l, e)
		if isErased != (e.Fleet == "a") || again.Duplicate == isErased || err != nil {
			t.Errorf("fleet %q: read %+v, stored again as %+v, %v", e.Fleet, page[i], again, err)
		}
		size += e.charge()
	}
	if got, want := l.State().Bytes, size+3*rowOverhead; got != want {
		t.Errorf("the log counts %d bytes, want %d", got, want)
	}
	if letters, err := l.DeadLetters(100); err != nil || len(letters) != 6 {
		t.Errorf("got %d dead letters, %v", len(letters), err)
	}
}

// Covers R3575.
func TestRepeatingAnErasureRemovesTheOldPagesThatAKillHasLeft(t *testing.T) {
	l := fresh(t)
	e := ev("zq7former")
	e.Fleet = "a"
	seq := add(t, l, e)
	interrupted := &eraseRequest{numbers: []int64{seq}, erase: (*writer).blank}
	wantErr(t, "the commit before the kill", <-script(t, l, interrupted.apply), nil)

	wantErr(t, "repeating", l.EraseFleet("a", at), nil)
	for _, path := range []string{l.cfg.Path, l.cfg.Path + "-wal"} {
		if content, err := os.ReadFile(path); err != nil || bytes.Contains(content, []byte(e.ID)) {
			t.Errorf("%s still has the event, or cannot be read: %v", path, err)
		}
	}
}

// A node that was cut off learns of an erasure late. A reader of all fleets may have given up
// on one of the fleet's events in between.
//
// Covers R4422.
func TestADeadLetterGoesWithItsErasedEvent(t *testing.T) {
	var elapsed atomic.Int64
	l := fresh(t, func(c *Config) { c.Now = func() time.Time { return at.Add(time.Duration(elapsed.Load())) } })
	former, next := ev("former"), ev("next")
	former.Fleet, next.Fleet = "a", "a"
	numbers := map[string]int64{"former": add(t, l, former)}
	elapsed.Store(int64(time.Minute))
	numbers["next"] = add(t, l, next)
	for id, seq := range numbers {
		done := make(chan error, 1)
		l.DeadLetter(DeadLetter{Fleet: "a", ID: "d", Original: id, OriginalSeq: seq, Text: []byte(id)}, func(err error) { done <- err })
		wantErr(t, "dead letter", <-done, nil)
	}

	wantErr(t, "erasing", l.EraseFleet("a", at), nil)
	if letters, err := l.DeadLetters(10); err != nil || len(letters) != 1 || letters[0].Original != "next" {
		t.Errorf("got the dead letters %+v, %v; want only the next owner's", letters, err)
	}
}
