package results

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrNothingInCommon means that two runs have no figure of the same load, server and measure.
var ErrNothingInCommon = errors.New("the runs have no figure in common")

// Compare returns Markdown tables of every figure that both runs have: the old median, the new
// one and their ratio. The runs did not alternate, so the machine's drift is part of that ratio.
func Compare(old, now *Run) (string, error) {
	var page strings.Builder
	fmt.Fprintf(&page, "old: %s\nnew: %s\n", old.about(), now.about())
	if old.Machine != now.Machine {
		paragraph(&page, "The machines differ: compare the ratios within each report instead.")
	}
	paragraph(&page, "~ means that the ranges of the rounds overlap, so the change is not significant.")
	common := false
	for _, is := range now.Benchmarks {
		was := old.benchmark(is.Name)
		paragraph(&page, "## "+inline(is.Title))
		if was.about != "" || is.about != "" {
			fmt.Fprintf(&page, "\nold: %s\nnew: %s\n", cmp.Or(was.about, old.about()), cmp.Or(is.about, now.about()))
		}
		if g := compare(was, is); len(g.rows) > 1 {
			g.write(&page)
			common = true
		}
		paragraph(&page, onlyIn("old", was, is))
		paragraph(&page, onlyIn("new", is, was))
		is.writeNotes(&page)
	}
	for _, was := range old.Benchmarks {
		if len(now.benchmark(was.Name).Samples) == 0 {
			paragraph(&page, "Only in the old run: "+inline(was.Title))
		}
	}
	if !common {
		return "", ErrNothingInCommon
	}
	return page.String(), nil
}

// benchmark returns the one with that name, or an empty one.
func (r *Run) benchmark(name string) *Benchmark {
	if i := slices.IndexFunc(r.Benchmarks, func(b *Benchmark) bool { return b.Name == name }); i >= 0 {
		return r.Benchmarks[i]
	}
	return &Benchmark{}
}

func compare(old, now *Benchmark) grid {
	g := grid{labels: 3, rows: [][]string{{"Load", "Server", "Measure", "Old", "New", "New / old"}}}
	for _, k := range now.shown() {
		for _, m := range now.measures(k.Load) {
			was, is := old.Series(k, m), now.Series(k, m)
			if len(was) > 0 && len(is) > 0 {
				g.rows = append(g.rows, []string{k.Load, k.Server, m.Name, was.Text(m.Unit), is.Text(m.Unit), change(was, is)})
			}
		}
	}
	return g
}

func change(was, is Series) (text string) {
	if was.Median() > 0 {
		text = Factor.Text(is.Median() / was.Median())
	}
	if len(was) < 2 || len(is) < 2 {
		return text + " (one round)"
	}
	oldLow, oldHigh := was.Range()
	low, high := is.Range()
	if low <= oldHigh && oldLow <= high {
		text += " ~"
	}
	return text
}

// shown returns the keys that some table has. The others, such as the steps of a search, differ
// from run to run.
func (b *Benchmark) shown() []Key {
	return slices.DeleteFunc(b.keys(nil), func(k Key) bool {
		return len(b.Tables) > 0 && !slices.ContainsFunc(b.Tables, func(t Table) bool { return matches(k.Load, t.Loads) })
	})
}

// onlyIn names what one run has and the other lacks, or returns "".
func onlyIn(name string, b, other *Benchmark) string {
	var names []string
	others := other.keys(nil)
	for _, k := range b.shown() {
		if !slices.Contains(others, k) {
			names = append(names, k.Load+" on "+k.Server)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return inline("Only in the " + name + " run: " + strings.Join(names, "; "))
}
