package usage

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

var (
	today        = DayOf(noon.UnixMilli())
	todayOutline = outlineKey("f", today)
	todayPage    = pageKey("f", today.String(), 0)
)

// addAsVersion110 adds tokens to the stored outline alone.
func (sh itemStore) addAsVersion110(at TimedPlace, n int64, names Names) {
	o := newOpenOutline()
	if data := sh[todayOutline]; data != nil {
		stored, _ := unpackOutline(data)
		for _, l := range stored.lines {
			o.add(o.lineOf(stored.namesOf(l.key)), l.Amounts)
		}
	}
	o.add(o.lineOf(names), Amounts{Input: n})
	o.written = at
	sh[todayOutline] = o.pack()
}

// Covers R2304.
func TestTheLogCanBeReadAgain(t *testing.T) {
	old, saved := NewNodeTotals(9, noon), itemStore{}
	for day := range 3 {
		spend(old.Of("f"), uint64(day+1), day/2, Names{})
	}
	saved.save(old)
	s, _ := saved.open(9)
	b := s.Of("f")
	for day := range 4 {
		spend(b, uint64(day+1), day/2, Names{})
	}
	s.Discard()
	s.Load(s.Collect(saved.items()...), 9)               // what memory has is newer
	b.Add(placeAt(1, 25*time.Hour), tokens(10, Names{})) // a restored log uses the number again
	wantTokens(t, b, dayOf, "2026-01-31=2 2026-02-01=12")
}

// Covers R2304.
func TestADayThatChangesDuringItsSaveIsSavedAgain(t *testing.T) {
	s, saved := NewNodeTotals(9, noon), itemStore{}
	spend(s.Of("f"), 1, 0, Names{})
	items := s.Items(false)
	spend(s.Of("f"), 2, 0, Names{})
	for _, it := range items {
		saved[it.ItemKey] = it.Data
		s.Saved(it)
	}
	saved.save(s)
	if n := saved.save(s); n != 1 {
		t.Errorf("a save without a change has %d items, want only the extent", n)
	}
	loaded, _ := saved.open(9)
	wantTokens(t, loaded.Of("f"), hourOf, "01-31@12=2")
}

// Covers R2306.
func TestAnOlderExtentDoesNotReplaceTheOwn(t *testing.T) {
	s, saved := NewNodeTotals(9, noon), itemStore{}
	s.Advance(5)
	saved.save(s)
	s.Advance(9)
	s.Load(s.Collect(saved.items()...), 9)
	s.NoteLoss("", 9, noon.Add(time.Hour).UnixMilli)
	if since := s.CompleteSince(); !since.Equal(noon) {
		t.Errorf("complete since %v", since)
	}
}

// Covers R2317.
func TestWhatVersion110HasCountedStaysAndCountsOnce(t *testing.T) {
	saved := itemStore{}
	saved.addAsVersion110(placeAt(1, 0), 1, Names{"other"})
	original := saved[todayOutline]
	s, _ := saved.open(9)
	s.Of("f").Add(placeAt(1, 0), tokens(1, Names{"other"}))
	s.Fit(noon)
	saved.save(s)
	if !bytes.Equal(saved[todayOutline], original) || saved[todayPage] != nil {
		t.Error("a day that has not changed was written again")
	}

	late := tokens(10, Names{"shop"})
	late.Spent.Millis = noon.Add(-24 * time.Hour).UnixMilli()
	s.Of("f").Add(placeAt(2, time.Hour), late)
	saved.save(s)
	saved.addAsVersion110(placeAt(3, 2*time.Hour), 100, Names{"shop"})
	for range 2 {
		s, _ = saved.open(9)
		s.Of("f").Add(placeAt(3, 2*time.Hour), tokens(100, Names{"shop"}))
		saved.save(s)
		wantTokens(t, s.Of("f"), func(t Total) string { return projectOf(t) + hourOf(t) }, "other01-31@-1=1 shop01-30@12=10 shop01-31@-1=100")
	}
}

// Covers R2317.
func TestAMoveByVersion110IsTakenOver(t *testing.T) {
	s, saved := NewNodeTotals(9, noon), itemStore{}
	s.Of("f").Add(placeAt(1, 0), tokens(5, Names{"otel"}))
	saved.save(s)
	saved.addAsVersion110(placeAt(2, 0), -5, Names{"otel"})
	saved.addAsVersion110(placeAt(2, 0), 5, Names{"adapter"})
	s, _ = saved.open(9)
	wantTokens(t, s.Of("f"), projectOf, "adapter=5")
}

// Covers R2305 and R2317.
func TestAnOutlineThatKnowsLessCallsForARecount(t *testing.T) {
	s, saved := NewNodeTotals(9, noon), itemStore{}
	s.Of("f").Add(placeAt(1, 0), tokens(5, Names{}))
	saved.save(s)
	delete(saved, todayOutline)
	saved.addAsVersion110(placeAt(2, 0), 1, Names{})
	s, loaded := saved.open(9)
	if !loaded.Behind {
		t.Errorf("%+v", loaded)
	}
	s.Of("f").Add(placeAt(2, 0), tokens(1, Names{}))
	wantTokens(t, s.Of("f"), hourOf, "01-31@12=6")
}

// Covers R2305.
func TestOneIntactFormOfADayIsEnough(t *testing.T) {
	for damaged, want := range map[history.ItemKey]string{todayOutline: "01-31@12=1", todayPage: "01-31@-1=1"} {
		s, saved := NewNodeTotals(9, noon), itemStore{}
		spend(s.Of("f"), 1, 0, Names{})
		saved.save(s)
		saved[damaged] = []byte{}
		s, first := saved.open(9)
		due := s.TakeDue()
		saved.save(s)
		s, second := saved.open(9)
		if first.Damaged != 1 || !due || second.NeedsRecount() {
			t.Errorf("%v: %+v, due: %t, then %+v", damaged, first, due, second)
		}
		wantTokens(t, s.Of("f"), hourOf, want)
	}
}

// Covers R2304.
func TestADamagedDayOfAnotherRelayIsSavedAgain(t *testing.T) {
	s, saved := NewNodeTotals(9, noon), itemStore{}
	spend(s.Of("f"), 1, 0, Names{})
	saved.save(s)
	intact := saved[todayOutline]
	saved[todayOutline] = []byte{1}
	s.Adopt(s.Collect(saved.items()...))
	due := s.TakeDue()
	saved.save(s)
	if !due || !bytes.Equal(saved[todayOutline], intact) {
		t.Errorf("due: %t; the outline is %q", due, saved[todayOutline])
	}
}

// FuzzItems gives a record a valid checksum, and offers it as every kind of item.
func FuzzItems(f *testing.F) {
	s, saved := NewNodeTotals(1, noon), itemStore{}
	change := tokens(1, Names{"shop", "alice", "codex", "small", "USD"})
	change.Spent.Session = 64
	change.Spent.Run = 1
	s.Of("f").Add(placeAt(1, 0), change)
	saved.save(s)
	addSeed := func(it history.Item) error {
		f.Add(it.Data[1 : len(it.Data)-crc32.Size])
		return nil
	}
	for _, it := range saved.items() {
		_ = addSeed(it)
	}
	_ = s.Push(Progress{}, true, addSeed)
	f.Fuzz(func(t *testing.T, body []byte) {
		data := append([]byte{formatVersion}, body...)
		data = binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(data))
		keys := []history.ItemKey{
			todayOutline, todayPage, extentKey, sharedExtentKey, pageKey("f", receiptsName, 0),
			{Kind: history.ItemTotals, Fleet: "f", Name: today.String()},
		}
		for _, key := range keys {
			s := NewNodeTotals(1, noon)
			spend(s.Of("f"), 1, 0, Names{"old"})
			items := []history.Item{{ItemKey: key, Data: data}}
			s.Load(s.Collect(items...), 9)
			s.LoadBucket(Pulled{Items: items}, "", 9)
			s.Of("f").Add(TimedPlace{Millis: noon.UnixMilli()}, change)
			s.Fit(noon.AddDate(1, 0, 0))
			saved := itemStore{}
			saved.save(s)
			if _, loaded := saved.open(1); loaded.Damaged > 0 {
				t.Errorf("after %v, the totals store what they cannot read", key)
			}
		}
	})
}
