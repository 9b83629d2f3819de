package entry

import (
	"runtime"
	"testing"
	"unsafe"
	"weak"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R1002.
func TestQuestionsAndAcknowledgementsRankAboveErrors(t *testing.T) {
	for typ, want := range map[string]bool{"attention.requested": true, "control.accepted": true, "control.rejected": true, "tool.failed": false} {
		text := relaytest.Event{ID: "e", Type: typ, Severity: "error", Session: "s", Cause: "c"}.JSON()
		ev, err := ParseRecord(new(aep.Scanner), &history.Record{Text: []byte(text)})
		if err != nil {
			t.Fatal(err)
		}
		e := FleetKey{}.Entry(ev)
		if !e.Urgent || e.Awaited != want {
			t.Errorf("%s: urgent %v, awaited %v", typ, e.Urgent, e.Awaited)
		}
	}
}

func parsed(t testing.TB, e relaytest.Event) *aep.Event {
	t.Helper()
	ev, err := ParseRecord(new(aep.Scanner), &history.Record{Text: []byte(e.JSON())})
	if err != nil {
		t.Fatal(err)
	}
	return ev
}

// kinds are the ways to make an entry, with the size of what each allocates.
var kinds = []struct {
	name  string
	entry func(*aep.Event) *stream.Entry
	bytes uintptr
}{
	{"default", FleetKey{}.Entry, unsafe.Sizeof(packed[logged]{})},
	{"fleet", NewFleetKey(1, "blue").Entry, unsafe.Sizeof(packed[fleetEvent]{})},
	{"stored", func(ev *aep.Event) *stream.Entry { return FleetKey{}.Prepare(ev).entry }, unsafe.Sizeof(packed[storedEvent]{})},
}

func TestAnEntryIsOneObjectBesideItsText(t *testing.T) {
	for _, kind := range kinds {
		ev := parsed(t, relaytest.Event{Session: "s"})
		var e *stream.Entry
		if n := testing.AllocsPerRun(100, func() { e = kind.entry(ev) }); n != 1 {
			t.Errorf("%s: %v allocations", kind.name, n)
		}
		scanned := weak.Make(ev)
		ev = nil
		runtime.GC()
		if scanned.Value() != nil {
			t.Errorf("%s: the entry keeps the scanner's event", kind.name)
		}
		if got := EventOf(e).Session(); got != "s" {
			t.Errorf("%s: the session is %q", kind.name, got)
		}
	}
}

func TestAnEntryIsChargedItsSize(t *testing.T) {
	const slotBytes = OverheadBytes - unsafe.Sizeof(stream.Entry{})
	ev := parsed(t, relaytest.Event{Session: "s"})
	textBytes := uintptr(ev.SizeBytes()) - unsafe.Sizeof(*ev)
	for _, kind := range kinds {
		if got, want := uintptr(kind.entry(ev).SizeBytes), kind.bytes+textBytes+slotBytes; got < want {
			t.Errorf("%s: charged %d bytes, want at least %d", kind.name, got, want)
		}
	}
}
