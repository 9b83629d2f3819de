package entry

import (
	"reflect"
	"testing"
	"time"
	"unsafe"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

func TestAPreparedEntryIsUsedOnceAndOnlyByItsFleet(t *testing.T) {
	const text = `{"aep":"0.1","id":"1","type":"progress.status","time":"2026-01-01T00:00:00Z","source":"aep://h/a","agent":"a","session":"s","seq":1}`
	ev, err := ParseRecord(new(aep.Scanner), &history.Record{Text: []byte(text)})
	if err != nil {
		t.Fatal(err)
	}
	erased, current := NewFleetKey(1, "blue"), NewFleetKey(2, "blue")
	p := erased.Prepare(ev)
	made := p.entry
	r := &history.Record{Parsed: &p, After: history.Cursor{Batch: 7, Index: 3, Time: 1000}}

	e, _ := current.StoredEntry(ev, r)
	if _, fleet := Unwrap(e.Event); e == made || fleet != current {
		t.Error("the name's new fleet got the entry of the erased one")
	}
	e, key := erased.StoredEntry(ev, r)
	if e != made || key != DedupeKey(ev) || PlaceAfter(e) != r.After {
		t.Errorf("the entry was made anew, or has the wrong key or place: %v", PlaceAfter(e))
	}
	if again, _ := erased.StoredEntry(ev, r); again == made {
		t.Error("one entry was handed out twice")
	}
}

func TestACopyOfAStoredEntryIsEqualAndSharesNoText(t *testing.T) {
	const text = `{"aep":"0.1","id":"1","type":"progress.status","time":"t","source":"x","agent":"a","session":"s","seq":1}`
	r := &history.Record{Text: []byte(text), After: history.Cursor{Batch: 7, Index: 3, Time: 1000}, Waited: time.Second}
	ev, err := ParseRecord(new(aep.Scanner), r)
	if err != nil {
		t.Fatal(err)
	}
	e, _ := NewFleetKey(1, "blue").StoredEntry(ev, r)
	c := CopyStored(e)
	if !reflect.DeepEqual(c, e) {
		t.Errorf("got %+v, want %+v", c, e)
	}
	if c.Event == e.Event || &c.Base()[0] == &e.Base()[0] || unsafe.StringData(c.Session) == unsafe.StringData(e.Session) {
		t.Error("the copy keeps the original alive")
	}
}
