package summary

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// storedSession uses each part of a summary.
var storedSession = []string{
	eventText(0, "session.started", `,"sluiceperson":"ann","data":{"label":"L","workspace":{"name":"w"}}`),
	eventText(1, "run.started", `,"run":"r1"`),
	eventText(2, aep.TypeUsage, `,"run":"r1","data":{"gen_ai.usage.input_tokens":7,"cost":{"total":1.5,"currency":"USD"}}`),
	eventText(3, "run.finished", `,"run":"r1"`),
	eventText(4, "run.started", `,"run":"r2"`),
	eventText(8, "tool.requested", `,"run":"r2","data":{"tool":{"name":"Bash"}}`),
	eventText(5, "attention.requested", `,"run":"r2","data":{"prompt":"Go on?"}`),
	eventText(9, "attention.requested", `,"run":"r2"`),
	eventText(10, "attention.answered", `,"subject":"e9"`),
}

func storedWrite(t testing.TB, i int) Write {
	return Write{Event: scanned(t, storedSession[i]), Stored: Place{Batch: uint64(i+1) << zoneBits}, Millis: int64(1000 + i)}
}

func savedAfter(t testing.TB, events int) history.Item {
	r := newTableRig(t)
	for i := range events {
		r.Add(storedWrite(t, i))
	}
	it := r.Item("s")
	it.Name = "s"
	return it
}

// Covers R1603.
func TestALoadedSummaryGoesOnAsIfItHadStayed(t *testing.T) {
	want := savedAfter(t, len(storedSession))
	for cut := 1; cut <= len(storedSession); cut++ {
		r := newTableRig(t)
		if err := r.Load(savedAfter(t, cut)); err != nil {
			t.Fatal(err)
		}
		for i := range storedSession { // also those that it has
			r.Add(storedWrite(t, i))
		}
		if got := r.Item("s"); !bytes.Equal(got.Data, want.Data) || got.Class != ClassWaiting {
			t.Errorf("saved after %d events: got %q, want %q", cut, got.Data, want.Data)
		}
		r.Delete("s", Place{})
		if n := r.set.Bytes(); n != 0 {
			t.Errorf("saved after %d events: %d bytes are left", cut, n)
		}
	}
}

// storedByVersion1 returns storedSession's summary from a file that must never change.
func storedByVersion1(t *testing.T) []byte {
	text, err := os.ReadFile("testdata/summary-v1.hex")
	if err != nil {
		t.Fatal(err)
	}
	data, err := hex.DecodeString(strings.Join(strings.Fields(string(text)), ""))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// Covers R1603.
func TestVersion1StillOpens(t *testing.T) {
	data := storedByVersion1(t)
	loaded, live := newTableRig(t), newTableRig(t)
	if err := loaded.Load(history.Item{ItemKey: history.ItemKey{Name: "s"}, Data: data}); err != nil {
		t.Fatal(err)
	}
	for i := range storedSession {
		live.Add(storedWrite(t, i))
	}
	m := live.byName["s"]
	m.started, m.facts.lastRun = 0, lastRun{} // the file is older than these
	if got, want := loaded.Item("s"), live.Item("s"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got.Data, want.Data)
	}
	got, _ := loaded.Describe("s", nil, new(aep.Filter), aep.NoCeiling)
	want, _ := live.Describe("s", nil, new(aep.Filter), aep.NoCeiling)
	if len(got) == 0 || !bytes.Equal(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

// FuzzStoredSummary gives each input a valid checksum.
func FuzzStoredSummary(f *testing.F) {
	for events := range storedSession {
		data := savedAfter(f, events+1).Data
		f.Add(data[:len(data)-crc32.Size])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		data := binary.BigEndian.AppendUint32(bytes.Clone(body), crc32.ChecksumIEEE(body))
		r := newTableRig(t)
		if r.Load(history.Item{ItemKey: history.ItemKey{Name: "s"}, Data: data}) != nil {
			return
		}
		r.Describe("s", nil, new(aep.Filter), aep.NoCeiling)
		for i := range storedSession {
			r.Add(storedWrite(t, i))
		}
		if _, err := decode("s", r.Item("s").Data); err != nil {
			t.Errorf("it cannot be stored again: %v", err)
		}
	})
}

// Covers R1107, R4800.
func TestAStoredLabelKeepsItsLevel(t *testing.T) {
	showsLabel := func(data []byte, ceiling aep.Level) bool {
		r := newTableRig(t)
		if err := r.Load(history.Item{ItemKey: history.ItemKey{Name: "s"}, Data: data}); err != nil {
			t.Fatal(err)
		}
		d, _ := r.Description("s", new(aep.Filter))
		return bytes.Contains(d.Text(nil, aep.CeilingAt(ceiling)), []byte(`"label":"L"`))
	}
	f := func(name string, data []byte, lowest aep.Level) {
		t.Helper()
		if !showsLabel(data, lowest) || showsLabel(data, lowest-1) {
			t.Errorf("%s: the label is not shown from %v on", name, lowest)
		}
	}
	for capture, lowest := range map[string]aep.Level{
		``: aep.LevelFull, `,"capture":"metadata"`: aep.LevelMetadata, `,"capture":"redacted"`: aep.LevelRedacted,
	} {
		r := newTableRig(t)
		r.Add(Write{Event: scanned(t, eventText(0, "session.started", capture+`,"data":{"label":"L"}`)), Stored: Place{Batch: 1}, Millis: 1})
		f(capture, r.Item("s").Data, lowest)
	}
	f("version 1, without capture", storedByVersion1(t), aep.LevelFull)
}

// Covers R1107, R4800.
func TestAStoredTitleKeepsItsLevel(t *testing.T) {
	showsTitle := func(data []byte, ceiling aep.Level) bool {
		r := newTableRig(t)
		if err := r.Load(history.Item{ItemKey: history.ItemKey{Name: "s"}, Data: data}); err != nil {
			t.Fatal(err)
		}
		d, _ := r.Description("s", new(aep.Filter))
		return bytes.Contains(d.Text(nil, aep.CeilingAt(ceiling)), []byte(`"title":"Title"`))
	}
	stored := func(capture string) []byte {
		r := newTableRig(t)
		r.Add(Write{Event: scanned(t, eventText(0, aep.TypeTitled, capture+`,"data":{"title":"Title"}`)), Stored: Place{Batch: 1}, Millis: 1})
		return r.Item("s").Data
	}
	f := func(name string, data []byte, lowest aep.Level) {
		t.Helper()
		if !showsTitle(data, lowest) || showsTitle(data, lowest-1) {
			t.Errorf("%s: the title is not shown from %v on", name, lowest)
		}
	}
	f("without capture", stored(""), aep.LevelFull)
	f("metadata", stored(`,"capture":"metadata"`), aep.LevelMetadata)
	f("redacted", stored(`,"capture":"redacted"`), aep.LevelRedacted)

	// Release 1.12 stored metadata for a title without capture. The level follows the text.
	older := stored(`,"capture":"metadata"`)
	older = older[:len(older)-crc32.Size]
	older[bytes.LastIndex(older, []byte("Title"))+len("Title")] = binary.AppendVarint(nil, int64(aep.LevelMetadata))[0]
	f("release 1.12, without capture", binary.BigEndian.AppendUint32(older, crc32.ChecksumIEEE(older)), aep.LevelFull)
}
