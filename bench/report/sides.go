package report

import (
	"fmt"
	"slices"
	"strings"
)

// SideBySide returns a Markdown section for one scenario, or "" if it did not
// run. Each target has a row with the measures and their ratios to the reference
// target's. A round without figures is named with its reason.
func SideBySide(results []Result, scenario, reference string, measures ...Measure) string {
	var targets []string
	var heading string
	notes := map[string][]string{}
	for i := range results {
		r := &results[i]
		if r.Scenario != scenario {
			continue
		}
		heading = r.Title
		if !slices.Contains(targets, r.Target) {
			targets = append(targets, r.Target)
		}
		if r.Skipped {
			notes[r.Target] = append(notes[r.Target], fmt.Sprintf("round %d: %s", r.Round, inline(r.Note)))
		}
	}
	if len(targets) == 0 {
		return ""
	}
	t := table{heads: []string{"Server"}}
	for _, m := range measures {
		t.heads = append(t.heads, m.Name, "against "+reference)
	}
	if len(notes) > 0 {
		t.heads = append(t.heads, "Left out")
	}
	for _, target := range targets {
		row := []string{target}
		for _, m := range measures {
			value, ratio := "", ""
			if s, err := Median(results, scenario, target, m); err == nil {
				value = textSpread(s, m.Text)
			}
			if s, err := Ratio(results, Key{scenario, target}, Key{scenario, reference}, m); err == nil && target != reference {
				ratio = textSpread(s, textRatio)
			}
			row = append(row, dash(value), dash(ratio))
		}
		if len(notes) > 0 {
			row = append(row, strings.Join(notes[target], "; "))
		}
		t.add(row...)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n## %s: %s\n\n", code(scenario), inline(heading))
	t.write(&b)
	return b.String()
}
