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

// A measure is a column of a report in bench/baseline, under one load.
type measure struct{ report, load, column string }

var (
	latencyP99  = measure{"latency.md", "10000 consumers", "p99"}
	teamsRate   = measure{"fleet.md", "Teams", "deliveries/s"}
	teamsP99    = measure{"fleet.md", "Teams", "routine, p99"}
	streamsRate = measure{"fleet.md", "Streams", "events/s"}
	plainMemory = measure{"peers.md", "10k-idle", "memory per connection"}
	tlsMemory   = measure{"tls.md", "idle", "memory per connection"}
	quietMedian = measure{"users.md", "quiet", "p50"}
)

// speedRows are the rows of the README's table, with the figures of each cell.
var speedRows = []struct {
	measures   []measure // the first decides who wins
	mostIsBest bool
}{
	{measures: []measure{latencyP99}},
	{measures: []measure{teamsRate, teamsP99}, mostIsBest: true},
	{measures: []measure{streamsRate}, mostIsBest: true},
	{measures: []measure{plainMemory}},
	{measures: []measure{quietMedian}},
}

var (
	figurePattern  = regexp.MustCompile(`(\d[\d,]*(?:\.\d+)?)(?: (us|ms|s|KB)\b)?`)
	revisionOfRun  = regexp.MustCompile(`(?m)^Revision (\S+) \(commit (\w+)\) on \d+ x ([^,]+),`)
	sizeOfEachUnit = map[string]float64{"": 1, "us": 1e-6, "ms": 1e-3, "s": 1, "KB": 1e3}
)

func TestTheReadmesTableHasTheBaselinesMedians(t *testing.T) {
	tree := os.DirFS(root(t))
	table := tablesIn(speedSection(t, tree))[0]
	servers := table[0][1:]
	if !slices.Equal(servers, []string{"Sluice", "NATS", "Centrifugo"}) || len(table) != 1+len(speedRows) {
		t.Fatalf("the table has changed its shape: %q", table)
	}
	for i, row := range speedRows {
		cells := table[1+i][1:]
		var values []float64
		for j, server := range servers {
			var want []string
			for _, m := range row.measures {
				want = append(want, m.median(t, tree, server))
			}
			if got := figurePattern.FindAllString(cells[j], -1); !slices.EqualFunc(got, want, rounds) {
				t.Errorf("row %d, %s: the README has %q, and the baseline %q", i+1, server, got, want)
			}
			value, _ := parseFigure(want[0])
			values = append(values, value)
		}
		best := slices.Min(values)
		if row.mostIsBest {
			best = slices.Max(values)
		}
		for j, cell := range cells {
			if wins := values[j] == best; wins != strings.HasPrefix(cell, "**") {
				t.Errorf("row %d, %s: only the best figure must be bold", i+1, servers[j])
			}
		}
	}
}

func TestTheReadmesSentencesHaveTheBaselinesMedians(t *testing.T) {
	tree := os.DirFS(root(t))
	section := speedSection(t, tree)
	for _, quoted := range []struct {
		measure measure
		server  string
	}{
		{teamsRate, "Sluice, no delay"},
		{tlsMemory, "Sluice with TLS"},
		{teamsRate, "Bun, as a bound"},
		{streamsRate, "Bun, as a bound"},
	} {
		want := quoted.measure.median(t, tree, quoted.server)
		quotes := func(figure string) bool { return rounds(figure, want) }
		if !slices.ContainsFunc(figurePattern.FindAllString(section, -1), quotes) {
			t.Errorf("the README lacks %s, which is %v of %s", want, quoted.measure, quoted.server)
		}
	}
}

func TestTheReadmesFiguresAreFromOneBuildAndMachine(t *testing.T) {
	tree := os.DirFS(root(t))
	first := revisionOfRun.FindStringSubmatch(latencyP99.text(t, tree))
	if first == nil {
		t.Fatalf("%s does not name its revision", latencyP99.report)
	}
	for _, m := range []measure{teamsRate, plainMemory, tlsMemory, quietMedian} {
		if !strings.Contains(m.text(t, tree), first[0]) {
			t.Errorf("%s lacks %q", m.report, first[0])
		}
	}
	version, processor := first[1], first[3]
	section := speedSection(t, tree)
	if !strings.Contains(section, version) || !strings.Contains(section, processor) {
		t.Errorf("the README does not name both %s and %s", version, processor)
	}
}

func speedSection(t *testing.T, tree fs.FS) string {
	t.Helper()
	readme, err := fs.ReadFile(tree, "README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(readme), "\n## How fast it is\n")
	section, _, _ := strings.Cut(rest, "\n## ")
	if len(tablesIn(section)) != 1 {
		t.Fatal(`the README needs one table under "How fast it is"`)
	}
	return section
}

func (m measure) text(t *testing.T, tree fs.FS) string {
	t.Helper()
	text, err := fs.ReadFile(tree, "bench/baseline/"+m.report)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// median returns a server's figure as the report prints it, without its range.
func (m measure) median(t *testing.T, tree fs.FS, server string) string {
	t.Helper()
	for _, table := range tablesIn(m.text(t, tree)) {
		column := slices.Index(table[0], m.column)
		if column < 0 {
			continue
		}
		for _, row := range table[1:] {
			name := strings.TrimSuffix(row[1], " JetStream")
			if row[0] == m.load && strings.EqualFold(name, server) {
				return figurePattern.FindString(row[column])
			}
		}
	}
	t.Fatalf("no figure for %s in %v", server, m)
	return ""
}

// tablesIn returns the cells of each table, by row. The first row is the header.
func tablesIn(markdown string) (tables [][][]string) {
	for paragraph := range strings.SplitSeq(markdown, "\n\n") {
		var rows [][]string
		for line := range strings.Lines(paragraph) {
			if !strings.HasPrefix(line, "|") || strings.HasPrefix(line, "|-") {
				continue
			}
			cells := strings.Split(line, "|")
			for i, cell := range cells {
				cells[i] = strings.TrimSpace(cell)
			}
			rows = append(rows, cells[1:len(cells)-1])
		}
		if rows != nil {
			tables = append(tables, rows)
		}
	}
	return tables
}

// rounds reports whether quoted is the figure, except for decimals that it leaves out.
func rounds(quoted, figure string) bool {
	short, step := parseFigure(quoted)
	exact, _ := parseFigure(figure)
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
