package devicestore

import (
	"errors"
	"testing"
	"time"
)

// postponed returns e as an event from the future.
func postponed(e Event) Event {
	return Event{ID: e.ID, Key: e.Key, Defer: Future, Plain: []byte("{}")}
}

// D40: which versions of its row make up for an event that the relay has lost.
func TestLostEventNeedsLaterVersion(t *testing.T) {
	at := func(d time.Duration) Event { return upsert(hlcAt(d, 0, "dev-b"), "x", "1") }
	for name, c := range map[string]struct {
		lost, arrives Event
		missing       int64
	}{
		"earlier":        {at(0), at(-time.Second), 1},
		"later":          {at(0), at(time.Second), 0},
		"deferred copy":  {at(time.Hour), postponed(at(time.Hour)), 0},
		"deferred later": {at(0), postponed(at(time.Hour)), 0},
		"clock repair":   {at(time.Hour), at(0), 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := fresh(t)
			a := addRelay(t, s, "http://a")
			damage := Damage{Span{Next: "1", Count: 1}, Refusal{Reason: "bad_tag", Event: c.lost.ID}, "key", "x"}
			must(s.ApplyPage(a, Page{Next: "1", Generation: 1, Damaged: []Damage{damage}}, noon))(t)
			must(s.Forget(a, 1, noon))(t)
			pull(t, s, a, c.arrives)
			wantErr(t, "resolve", s.ResolveDamaged(func(k Key) string { return k.ID }), nil)
			if n := must(s.Missing())(t); n != c.missing {
				t.Errorf("%d missing, want %d", n, c.missing)
			}
		})
	}
}

// D41: an unreadable deferred event is missing at every relay until accepted.
func TestUnreadableDeferredEventIsMissing(t *testing.T) {
	s := fresh(t)
	a, b := addRelay(t, s, "http://a"), addRelay(t, s, "http://b")
	pull(t, s, a, postponed(upsert(hlcAt(time.Hour, 0, "dev-b"), "x", "1")))
	must(s.ApplyDue(noon.Add(time.Hour), 1, func([]byte) (Event, error) { return Event{}, errors.New("unreadable") }))(t)
	wantErr(t, "resolve", s.ResolveDamaged(func(k Key) string { return k.ID }), nil)
	if ra, rb := relay(t, s, a), relay(t, s, b); ra.Missing != 1 || rb.Missing != 1 {
		t.Errorf("%d and %d missing, want 1", ra.Missing, rb.Missing)
	}
	if n, left := must(s.AcceptDamaged())(t), must(s.Missing())(t); n != 1 || left != 0 {
		t.Errorf("accepted %d, %d left", n, left)
	}
}

// D41: a deferred event that replaces an unsent row is pushed in its place. The
// relay that delivered it cannot return it again, and is not withholding it.
func TestDeferredEventIsNotAwaitedTwice(t *testing.T) {
	s := fresh(t)
	put(t, s, "x", "1")
	a := addRelay(t, s, "http://a")
	e := upsert(hlcAt(time.Hour, 0, "dev-b"), "x", "2")
	pull(t, s, a, postponed(e))
	addRelay(t, s, "http://b") // puts the deferred event in the outbox
	must(s.ApplyDue(noon.Add(time.Hour), 1, func([]byte) (Event, error) { return e, nil }))(t)
	verify(t, s)
	for range MaxTries + 1 {
		ack(t, s, a, e.ID)
		drain(t, s, a)
	}
	if r := relay(t, s, a); r.Missing+r.Unsent+r.Unseen != 0 {
		t.Errorf("%+v", r)
	}
}
