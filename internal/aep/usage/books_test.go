package usage

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

var noon = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

// spend adds a token that was stored some days after noon.
func spend(b *Book, batch uint64, days int, names Names) {
	millis := noon.AddDate(0, 0, days).UnixMilli()
	b.Add(Stamp{Batch: batch, Millis: millis}, []Entry{{DayOf(millis), names, Amounts{Input: 1}}})
}

func tokensByDay(b *Book) string {
	var text []string
	b.Each(0, 1<<30, func(e Total) { text = append(text, fmt.Sprint(e.Day, "=", e.Input)) })
	return strings.Join(text, " ")
}

// Covers R2303.
func TestADayIsBoundedAndLosesNothing(t *testing.T) {
	s := NewBooks(1, noon)
	b := s.Of("f")
	const events = 3 * maxLines
	for i := range events {
		long := fmt.Sprint(i, "\xff", strings.Repeat("é", 200))
		spend(b, uint64(i+1), 0, Names{long, fmt.Sprint(i % 100), fmt.Sprint(i / 100), "", fmt.Sprint(i % 20)})
	}
	var lines, sum, others int64
	b.Each(0, 1<<30, func(e Total) {
		lines++
		sum += e.Input
		if e.Names[Person] == Other {
			others += e.Input
		}
		if len(e.Names[Project]) > maxNameBytes {
			t.Errorf("a name of %d bytes", len(e.Names[Project]))
		}
	})
	if size := len(s.Items(true)[0].Data); sum != events || others != events-maxLines || lines > maxLines+maxCurrencies+fixedIDs || size > 64<<10 {
		t.Errorf("%d tokens, %d of them others', in %d lines and %d bytes", sum, others, lines, size)
	}
}

// Covers R2306 and R2307.
func TestOldDaysGo(t *testing.T) {
	s := NewBooks(2, noon)
	b := s.Of("f")
	for day := range 2 {
		spend(b, uint64(day+1), day, Names{})
	}
	for _, it := range s.Items(false) {
		s.Saved(it)
	}
	s.Expire(noon.AddDate(0, 0, 2))
	spend(b, 3, 0, Names{})
	items := s.Items(false)
	if got := tokensByDay(b); got != "2026-02-01=1" || len(items) != 2 || items[0].Name != "2026-01-31" || items[0].Data != nil || !s.TakeDue() {
		t.Errorf("kept %s, and saves %+v", got, items)
	}
	if since := s.CompleteSince(b); !since.Equal(noon.Add(12 * time.Hour)) {
		t.Errorf("complete since %v", since)
	}
}

// Covers R2304.
func TestTheLogCanBeReadAgain(t *testing.T) {
	old, s := NewBooks(9, noon), NewBooks(9, noon)
	for day := range 3 {
		spend(old.Of("f"), uint64(day+1), day/2, Names{})
	}
	s.Clear()
	s.Load(old.Items(true), 9)
	b := s.Of("f")
	for day := range 4 {
		spend(b, uint64(day+1), day/2, Names{})
	}
	s.Load(old.Items(true), 9) // what memory has is newer
	later := noon.Add(25 * time.Hour).UnixMilli()
	b.Add(Stamp{Batch: 1, Millis: later}, []Entry{{Day: DayOf(later), Amounts: Amounts{Input: 10}}}) // a restored log uses the number again
	if got := tokensByDay(b); got != "2026-02-01=12 2026-01-31=2" {
		t.Error(got)
	}
}

// Covers R2304.
func TestADamagedDayOfAnotherRelayIsSavedAgain(t *testing.T) {
	s := NewBooks(9, noon)
	spend(s.Of("f"), 1, 0, Names{})
	day := s.Items(false)[0]
	s.Saved(day)
	s.Adopt(history.Item{ItemKey: day.ItemKey, Data: []byte{1}})
	if items, due := s.Items(false), s.TakeDue(); !due || string(items[0].Data) != string(day.Data) {
		t.Errorf("a save is due: %t, of %+v", due, items)
	}
}

// Covers R2306.
func TestALossMovesOnlyItsFleetsCompleteness(t *testing.T) {
	s := NewBooks(9, noon)
	hours := func(n time.Duration) func() int64 { return noon.Add(n * time.Hour).UnixMilli }
	s.Advance(10)
	s.NoteLoss("", 10, hours(9)) // all of it was counted
	s.NoteLoss("flood", 11, hours(2))
	loaded := NewBooks(9, noon)
	loaded.Clear()
	loaded.Load(append(s.Items(true), history.Item{ItemKey: history.ItemKey{Kind: history.ItemUsage, Fleet: "damaged", Name: "2026-01-31"}, Data: []byte{1}}), 11)
	loaded.NoteLoss("", 5, hours(30))
	for fleet, want := range map[string]time.Duration{"calm": 0, "flood": 2, "damaged": 12} {
		if got := loaded.CompleteSince(loaded.Of(fleet)).Sub(noon); got != want*time.Hour {
			t.Errorf("%s is complete after %v, want %d hours", fleet, got, want)
		}
	}
}

func FuzzSheet(f *testing.F) {
	s := NewBooks(1, noon)
	spend(s.Of("f"), 1, 0, Names{"shop", "alice", "codex", "small", "USD"})
	packed := s.Items(true)[0].Data
	f.Add(packed[1 : len(packed)-4])
	f.Fuzz(func(t *testing.T, body []byte) {
		data := append([]byte{history.CheckpointVersion}, body...)
		data = binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(data))
		b := NewBooks(1, noon).Of("f")
		if b.load(DayOf(noon.UnixMilli()), data, false) {
			spend(b, 0, 0, Names{"new"})
			if tokensByDay(b) == "" && len(b.current.open.lines) == 0 {
				t.Error("a loaded sheet takes nothing")
			}
		}
	})
}
