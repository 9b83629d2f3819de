package results

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// example has two servers under two loads. The machine is ten times as slow in round 2.
func example() *Run {
	b := &Benchmark{Servers: []Server{{Name: "a", Title: "A | <b>"}, {Name: "b"}}}
	b.Name, b.Title = "example", "Example"
	add := func(load, server string, consumers float64, p99s ...float64) {
		for i, p99 := range p99s {
			b.Samples = append(b.Samples, Sample{Key: Key{load, server}, Round: i + 1, Values: []Value{Consumers.Of(consumers), P99.Of(p99 * 1e6)}})
		}
	}
	add("small", "b", 10, 2, 40, 3)
	add("small", "a", 10, 1, 10, 6)
	add("large", "a", 1000, 5)
	b.Samples = append(b.Samples, Sample{Key: Key{"large", "b"}, Round: 1, Note: "overloaded"})
	b.Tables = []Table{{Measures: []Measure{P99}, Ratios: []Measure{P99}, Against: Key{Server: "b"}}}
	b.Goals = []Goal{
		{Title: "quicker", Measure: P99, Of: Key{"small", "a"}, Against: []Key{{"small", "b"}}, Limit: Below, Bound: 1},
		{Title: "without a rival", Measure: P99, Of: Key{"large", "a"}, Against: []Key{{"large", "b"}}, Limit: Below, Bound: 1},
	}
	b.Plots = []Plot{
		{File: "lines.svg", Title: "Lines", X: Consumers, Panels: []Panel{{Measure: P99, Limit: 1e8}}},
		{File: "bars.svg", Title: "Bars", Panels: []Panel{{Measure: P99, Detail: Consumers}}},
		{File: "none.svg", Title: "Nothing", Panels: []Panel{{Measure: Memory}}},
	}
	return &Run{Format: Format, Benchmarks: []*Benchmark{b}}
}

func wantLines(t *testing.T, page string, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !strings.Contains(page, line) {
			t.Errorf("no %q in:\n%s", line, page)
		}
	}
}

func TestTheOverviewHasWordsWhereAFigureWouldMislead(t *testing.T) {
	r := example()
	b := r.Benchmarks[0]
	b.Samples = append(b.Samples, Sample{Key: Key{"small", "b"}, Round: 2, Overloaded: true})
	b.Overview = []Row{
		{Title: "Small", Load: "small", Measure: P99},
		{Title: "Large", Load: "large", Measure: P99},
		{Title: "Synced", Load: "large", Measure: P99, Words: map[string]string{"b": "cannot sync"}},
	}
	wantLines(t, r.Markdown(), "| Small | 6 ms | does not keep up |\n| Large | 5 ms | unmeasured |\n| Synced | 5 ms | cannot sync |\n")
}

// The medians are 6 ms and 3 ms, yet a is quicker in two rounds of three (RESULTS-2).
func TestRatiosAreComputedWithinEachRound(t *testing.T) {
	page := example().Markdown()
	wantLines(t, page,
		"| quicker | 6 ms (1 ms to 10 ms) | 3 ms (2 ms to 40 ms) | 0.50x (0.25x to 2.00x) | below 1.00x | 2 of 3 rounds |\n",
		`| small | A \| &lt;b> | 6 ms (1 ms to 10 ms) | 0.50x (0.25x to 2.00x) |`+"\n| small | b | 3 ms (2 ms to 40 ms) |  |\n",
		"- large, b, round 1: overloaded\n", "![Lines](lines.svg)")
	if strings.Contains(page, "without a rival") || strings.Contains(page, "none.svg") {
		t.Errorf("what was not measured is shown:\n%s", page)
	}
}

func TestAGoalIsAgainstTheBestRival(t *testing.T) {
	b := example().Benchmarks[0]
	g := Goal{Measure: P99, Against: []Key{{"small", "a"}, {"small", "b"}}}
	for limit, want := range map[Limit]float64{AtMost: 10e6, AtLeast: 40e6} {
		g.Limit = limit
		if got := g.best(b)[2]; got != want {
			t.Errorf("%s: the best is %v, want %v", limit, got, want)
		}
	}
}

func TestAWideTableIsTransposed(t *testing.T) {
	s := Sample{Key: Key{"load", "a"}, Round: 1}
	for name := range strings.SplitSeq("abcdefgh", "") {
		s.Values = append(s.Values, Measure{name, Count}.Of(12345))
	}
	r := Run{Benchmarks: []*Benchmark{{Samples: []Sample{s}}}}
	wantLines(t, r.Markdown(), "| Measure | load, a |\n|---|--:|\n| a | 12,300 |\n")
}

func TestUnits(t *testing.T) {
	for want, v := range map[string]Value{
		"1 ms": P99.Of(999_600), "8.40 us": P99.Of(8400), "1.50 KB": Memory.Of(1500), "1,720,000": Consumers.Of(1_724_139),
		"345": Consumers.Of(345), "0.0030": Cores.Of(0.003), "12.5 %": Measure{Unit: Share}.Of(0.125), "-2 KB": Memory.Of(-2000),
	} {
		if got := v.Unit.Text(v.Value); got != want {
			t.Errorf("%v is %q, want %q", v, got, want)
		}
	}
}

func TestAFileDescribesItself(t *testing.T) {
	dir, r := t.TempDir(), example()
	if err := errors.Join(r.Write(dir, "data", "page"), os.WriteFile(filepath.Join(dir, "other.json"), []byte("[]"), 0o644)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{dir, filepath.Join(dir, "data.json")} {
		if read, err := Read(name); err != nil || read.Markdown() != r.Markdown() {
			t.Errorf("%s is not read as it was written: %v", name, err)
		}
	}
	for _, plot := range []string{"lines.svg", "bars.svg"} {
		svg, _ := os.ReadFile(filepath.Join(dir, plot))
		wantLines(t, string(svg), "A | &lt;b&gt;")
		checkSVG(t, svg)
	}
}

func checkSVG(t *testing.T, svg []byte) {
	t.Helper()
	for d := xml.NewDecoder(bytes.NewReader(svg)); ; {
		if _, err := d.Token(); err == io.EOF {
			return
		} else if err != nil {
			t.Fatalf("%v in %s", err, svg)
		}
	}
}

func TestBadFilesAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		`{"format":2}`: "format is 2", `{}`: "format is 0", `{"format":1}`: "no benchmarks", `{"format":1,"benchmarks":[null]}`: "no benchmarks", `{`: "unexpected end",
		`{"format":1,"benchmarks":[{"plots":[{"file":"../x.svg"}]}]}`:            "not named like",
		`{"format":1,"benchmarks":[{"samples":[{"values":[{"value":1e300}]}]}]}`: "out of range",
	} {
		if _, err := parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestCompare(t *testing.T) {
	old, now := example(), example()
	samples := now.Benchmarks[0].Samples
	samples[6].Values[1].Value = 10e6
	now.Benchmarks[0].Samples = samples[3:]
	page, err := Compare(old, now)
	if err != nil {
		t.Fatal(err)
	}
	wantLines(t, page, "| large | a | p99 | 5 ms | 10 ms | 2.00x (one round) |", "| 1.00x ~ |", "Only in the old run: small on b")
	now.Benchmarks[0].Name = "other"
	if _, err := Compare(old, now); !errors.Is(err, ErrNothingInCommon) {
		t.Errorf("different benchmarks: %v", err)
	}
}

// FuzzRead checks that any file that is accepted can be rendered and compared.
func FuzzRead(f *testing.F) {
	text, _ := json.Marshal(example())
	f.Add(text)
	f.Fuzz(func(t *testing.T, text []byte) {
		r, err := parse(text)
		if err != nil {
			return
		}
		_ = r.Markdown()
		_, _ = Compare(r, r)
	})
}
