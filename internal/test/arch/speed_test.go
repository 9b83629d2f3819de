package arch

import (
	"io/fs"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	figurePattern  = regexp.MustCompile(`(\d[\d,]*(?:\.\d+)?)(?: (us|ms|s|KB)\b)?`)
	sizeOfEachUnit = map[string]float64{"": 1, "us": 1e-6, "ms": 1e-3, "s": 1, "KB": 1e3}
)

func TestTheReadmesTableHasTheBaselinesFigures(t *testing.T) {
	readme := tableUnder(t, "README.md", "How fast it is")
	baseline := tableUnder(t, "bench/baseline/table.md", "Overview")
	if len(readme) != len(baseline) || !slices.Equal(readme[0], baseline[0]) {
		t.Fatalf("the README's table has other rows or servers than the baseline's:\n%q\n%q", readme, baseline)
	}
	for i := 1; i < len(readme); i++ {
		if !slices.EqualFunc(readme[i][1:], baseline[i][1:], rounds) {
			t.Errorf("the README has %q, and the baseline %q", readme[i], baseline[i])
		}
	}
}

func TestTheReadmesFanOutHasTheBaselinesEvents(t *testing.T) {
	readme := tableUnder(t, "README.md", "How fast it is")
	f := func(row []string, heading string) {
		t.Helper()
		var events []string
		for _, cell := range row[1:] {
			_, bracketed, _ := strings.Cut(cell, "(")
			events = append(events, bracketed)
		}
		baseline := tableUnder(t, "bench/baseline/table.md", heading)
		i := slices.IndexFunc(baseline, func(row []string) bool { return row[0] == "events/s" })
		if i < 0 || !slices.EqualFunc(events, baseline[i][1:], rounds) {
			t.Errorf("the README has %q, which are not the events/s under %q", row, heading)
		}
	}
	f(readme[2], "Fan-out, with a p99 under 1 s")
	f(readme[3], "Fan-out, with a p99 under 100 ms")
}

func TestAFigureMayOnlyLoseDecimals(t *testing.T) {
	f := func(quoted, figure string, want bool) {
		t.Helper()
		if rounds(quoted, figure) != want {
			t.Errorf("rounds(%q, %q) is %v", quoted, figure, !want)
		}
	}
	f("**0.38 ms**", "378 us", true)
	f("0.37 ms", "378 us", false)
	f("90,000", "87,200", false)
	f("0", "unmeasured", false)
	f("unmeasured", "unmeasured", false)
	f("cannot sync", "cannot sync", true)
	f("does not keep up", "does not keep up", true)
	f("does not keep up", "cannot sync", false)
	f("does not keep up", "378 us", false)
	f("0.38 ms", "does not keep up", false)
}

// tableUnder returns the cells of a section's table, by row. The first row is the header.
func tableUnder(t *testing.T, page, heading string) (rows [][]string) {
	t.Helper()
	text, err := fs.ReadFile(os.DirFS(root(t)), page)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "\n## "+heading+"\n")
	section, _, _ := strings.Cut(rest, "\n## ")
	for line := range strings.Lines(section) {
		if !strings.HasPrefix(line, "|") || strings.HasPrefix(line, "|-") {
			continue
		}
		cells := strings.Split(line, "|")
		for i, cell := range cells {
			cells[i] = strings.TrimSpace(cell)
		}
		rows = append(rows, cells[1:len(cells)-1])
	}
	if len(rows) < 2 {
		t.Fatalf("%s has no table under %q", page, heading)
	}
	return rows
}

// rounds reports whether quoted is the figure, except for decimals that it leaves out.
// Words in place of a figure must be the same, and must not say that the run left it out.
func rounds(quoted, figure string) bool {
	short, step := parseFigure(quoted)
	exact, _ := parseFigure(figure)
	if math.IsNaN(exact) {
		return quoted == figure && figure != "unmeasured"
	}
	return math.Abs(short-exact) <= step*0.501
}

// parseFigure returns a figure's value, and that of 1 in its last digit. Both are NaN for other text.
func parseFigure(figure string) (value, step float64) {
	parts := figurePattern.FindStringSubmatch(figure)
	if parts == nil {
		return math.NaN(), math.NaN()
	}
	number, _ := strconv.ParseFloat(strings.ReplaceAll(parts[1], ",", ""), 64) // the pattern has checked it
	_, decimals, _ := strings.Cut(parts[1], ".")
	unit := sizeOfEachUnit[parts[2]]
	return number * unit, unit * math.Pow10(-len(decimals))
}
