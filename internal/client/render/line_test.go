package render

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/outside"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// golden compares got with a file of testdata, or rewrites it.
func golden(t *testing.T, name string, got []byte) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, got, 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatalf("%v: run with -update", err)
	}
	if !bytes.Equal(got, want) {
		gotLines, wantLines := strings.Split(string(got), "\n"), strings.Split(string(want), "\n")
		for i := range max(len(gotLines), len(wantLines)) {
			if i >= len(gotLines) || i >= len(wantLines) || gotLines[i] != wantLines[i] {
				t.Fatalf("%s, line %d:\ngot  %q\nwant %q", name, i+1, at(gotLines, i), at(wantLines, i))
			}
		}
	}
}

func at(lines []string, i int) string {
	if i < len(lines) {
		return lines[i]
	}
	return "(none)"
}

// lines renders each line of a text.
func lines(events []byte, o Options) []byte {
	var out []byte
	for text := range bytes.Lines(events) {
		out = append(Line(out, bytes.TrimSuffix(text, []byte("\n")), o), '\n')
	}
	return out
}

// The published events, one for each registered type at least.
func TestGoldenPublished(t *testing.T) {
	golden(t, "published.txt", lines(outside.Read(t, "aep/conformance/fixtures/golden/golden.jsonl"), Options{}))
}

// The project's own events: odd ones, vendor types, payloads of wrong shapes.
func TestGoldenOwn(t *testing.T) {
	events, err := os.ReadFile("testdata/events.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	golden(t, "plain.txt", lines(events, Options{}))
	golden(t, "color.txt", lines(events, Options{Color: true}))
	golden(t, "narrow.txt", lines(events, Options{Width: 72}))
	golden(t, "narrow-color.txt", lines(events, Options{Width: 72, Color: true}))
	zone := time.FixedZone("here", 2*60*60)
	golden(t, "zone.txt", lines(events[:bytes.IndexByte(events, '\n')+1], Options{Location: zone}))
}

// What is appended leaves what was there alone, cut or not.
func TestLineAppends(t *testing.T) {
	event := []byte(`{"type":"progress.status","time":"2026-07-03T10:00:00Z","data":{"message":"hello"}}`)
	for width := range 80 {
		got := Line([]byte("before "), event, Options{Width: width})
		if !bytes.HasPrefix(got, []byte("before ")) {
			t.Fatalf("width %d: %q", width, got)
		}
		line := string(got[len("before "):])
		if width > 0 && Columns(line) > width {
			t.Errorf("width %d: %q has %d columns", width, line, Columns(line))
		}
		if cut := strings.HasSuffix(line, "…"); cut != (width > 0 && width < len("I progress.status hello")) {
			t.Errorf("width %d: %q", width, line)
		}
	}
}

// Each registered type that has a payload is told of in its own way, and no
// other name is in the table (AEP-0002, section 4).
func TestTellersAreTheRegistry(t *testing.T) {
	var registry struct {
		Types []struct {
			Type   string
			Schema *string
		}
	}
	if err := json.Unmarshal(outside.Read(t, "aep/schemas/registry/types.json"), &registry); err != nil {
		t.Fatal(err)
	}
	known := map[string]bool{}
	for _, r := range registry.Types {
		known[r.Type] = true
		if r.Schema != nil && summarizers[r.Type] == nil {
			t.Errorf("%s has a schema, and nothing to be told", r.Type)
		}
	}
	for name := range summarizers {
		if !known[name] {
			t.Errorf("%s is not registered", name)
		}
	}
	if len(known) < 40 {
		t.Errorf("%d types", len(known))
	}
}

func TestTypeAndGistStayVisible(t *testing.T) {
	for _, name := range []string{"s", "0b8f6c1e-52a4-4c0e-9d53-7e1f0a6b2c44", strings.Repeat("界", 200)} {
		event := strings.ReplaceAll(`{"type":"progress.status","time":"2026-07-03T10:00:00Z","session":"@",`+
			`"agent":"@","run":"@","step":"@","data":{"message":"compiling @"}}`, "@", name)
		for width := 40; width <= 200; width++ {
			line := string(Line(nil, []byte(event), Options{Width: width}))
			if Columns(line) > width || !strings.Contains(line, "progress.status") || !strings.Contains(line, "compiling") {
				t.Fatalf("width %d: %q", width, line)
			}
		}
	}
}

func TestCostHasNoRoundingNoise(t *testing.T) {
	for total, want := range map[string]string{"0.0048595999999999995": "0.0048596", "0.30000000000000004": "0.3", "1.50": "1.50"} {
		e, _ := Parse([]byte(`{"type":"run.finished","data":{"cost":{"total":` + total + `,"currency":"USD"}}}`))
		if got := e.Summary(); got != "cost="+want+"USD" {
			t.Errorf("%s: got %q, want %s", total, got, want)
		}
	}
}
