package entry

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

func eventWith(t *testing.T, members string) *aep.Event {
	t.Helper()
	text := `{"aep":"0.1","id":"e","type":"x.test.a.b","time":"2027-01-02T00:00:00Z","source":"aep://h/a","agent":"a","session":"s"` + members + `}`
	ev, err := ParseRecord(new(aep.Scanner), &history.Record{Text: []byte(text)})
	if err != nil {
		t.Fatal(err)
	}
	return ev
}

// Each result is the spare of the next, so a field that Unpack leaves out shows.
func TestAPackedEventComesBackEqual(t *testing.T) {
	var spare *stream.Entry
	for _, kind := range append(kinds, kinds...) {
		for i, members := range []string{
			`,"seq":9007199254740991,"epoch":7,"severity":"error","capture":"full","cause":"c","team":"t\u00e9","data":{"a":1}`,
			`,"seq":0`,
			`,"seq":1,"data":{"text":"` + strings.Repeat("x", 3000) + `"}`,
		} {
			e := kind.entry(eventWith(t, members))
			if stored, ok := e.Event.(*storedEvent); ok && i != 1 {
				stored.place(history.Cursor{Batch: 1 << 40, Time: 2 << 40, Index: 3, Check: 4, Log: 5, Kind: history.AtRecord, Whole: true}, 7e6)
			}
			_, key := Unwrap(e.Event)
			spare = key.Unpack(string(key.AppendPacked(nil, e.Event)), spare)
			if !reflect.DeepEqual(spare.Event, e.Event) || string(spare.Base()) != string(e.Base()) {
				t.Errorf("%s: %+v, want %+v", kind.name, spare.Event, e.Event)
			}
		}
	}
}

func TestUnpackingIntoASpareAllocatesNothing(t *testing.T) {
	for _, kind := range kinds {
		e := kind.entry(eventWith(t, `,"seq":0`))
		_, key := Unwrap(e.Event)
		record := string(key.AppendPacked(nil, e.Event))
		spare := key.Unpack(record, nil)
		if n := testing.AllocsPerRun(100, func() { key.Unpack(record, spare) }); n != 0 {
			t.Errorf("%s: %v allocations", kind.name, n)
		}
	}
}

func TestSomeEventsHaveNoRecord(t *testing.T) {
	var many strings.Builder
	for i := range 40 {
		fmt.Fprintf(&many, `,"a%d":1`, i)
	}
	blue := NewFleetKey(1, "blue")
	for name, e := range map[string]*stream.Entry{
		"of another fleet": FleetKey{}.Entry(eventWith(t, `,"seq":0`)),
		"many attributes":  blue.Entry(eventWith(t, `,"seq":0`+many.String())),
		"too large":        blue.Entry(eventWith(t, `,"seq":0,"data":{"text":"`+strings.Repeat("x", 1<<16)+`"}`)),
	} {
		if record := blue.AppendPacked(nil, e.Event); len(record) > 0 {
			t.Errorf("%s: a record of %d bytes", name, len(record))
		}
	}
}
