package auth

import (
	"errors"
	"testing"
	"time"
)

// Covers R3921, R3922, R3924.
func TestAFleetIsWithheldUntilItsTimeIsChecked(t *testing.T) {
	a := New()
	w := a.StartWithholding()
	erased := time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	load := func(at time.Time) {
		t.Helper()
		access, err := ParseAccess("access.toml", []byte("[fleet.acme]\nerased = "+at.Format(time.RFC3339Nano)+"\n"))
		if err == nil {
			_, err = a.Load(nil, access)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	want := func(when string, want error) {
		t.Helper()
		got := a.Withheld("acme")
		if !errors.Is(got, want) || (got != nil && !errors.Is(got, ErrBusy)) || a.Withheld("other") != nil {
			t.Fatalf("%s: got %v, want %v", when, got, want)
		}
	}
	check := func(place string, err error, meanwhile func()) {
		w.Check(w.List()[0], func() (string, error) {
			meanwhile()
			return place, err
		})
	}
	nothing := func() {}

	load(erased)
	want("before the check", errUnchecked)
	check("", errors.New("no disk"), nothing)
	want("after a failed check", errUnchecked)
	check("", nil, a.ForgetChecks)
	want("after a read-back during the check", errUnchecked)
	check("", nil, func() { a.NoteData("acme", "events", erased) })
	want("after data that came during the check", ErrWithheld)
	check("", errors.New("no disk"), nothing)
	want("after a failed second check", ErrWithheld)
	check("", nil, nothing)
	want("once the data has expired", nil)
	a.NoteData("acme", "events", erased.Add(time.Millisecond))
	want("after later data", nil)

	load(erased.Add(time.Hour))
	want("with another time", errUnchecked)
	check("", nil, func() { load(erased.Add(2 * time.Hour)) })
	want("after a reload during the check", errUnchecked)
	check("events", nil, nothing)
	a.NoteErasure("acme", erased.Add(2*time.Hour-time.Nanosecond))
	want("with an earlier erasure", ErrWithheld)
	a.NoteErasure("acme", erased.Add(2*time.Hour))
	want("with that erasure", nil)
	a.NoteErasure("acme", time.Time{})
	want("after the history has lost it", ErrWithheld)
}
