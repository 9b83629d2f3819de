package admin

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// family matches a metric's name, help, type and the labels of its first series.
	family     = regexp.MustCompile(`# HELP (sluice_\w+) (.*)\n# TYPE \w+ (\w+)\n\w+(\{.*\})?`)
	labelName  = regexp.MustCompile(`(\w+)="`)
	identifier = regexp.MustCompile(`\w+_\w+`)
	metricName = regexp.MustCompile(`\bsluice_\w+`)
)

// metricTables turns a scrape into Markdown, with a table per surface.
func metricTables(exposition string) string {
	sections := []string{"Relay and aep", "history", "cluster", "aepws", "sync", "firehose"}
	rows := make([]string, len(sections))
	for _, m := range family.FindAllStringSubmatch(exposition, -1) {
		var labels []string
		for _, label := range labelName.FindAllStringSubmatch(m[4], -1) {
			if label[1] != "le" {
				labels = append(labels, "`"+label[1]+"`")
			}
		}
		section := max(0, slices.Index(sections, strings.Split(m[1], "_")[1]))
		rows[section] += fmt.Sprintf("| `%s` | %s | %s | %s |\n",
			m[1], m[3], strings.Join(labels, ", "), identifier.ReplaceAllString(m[2], "`$0`"))
	}
	var b strings.Builder
	for i, title := range sections {
		fmt.Fprintf(&b, "\n## %s\n\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n%s", title, rows[i])
	}
	return b.String()
}

func TestMetricsPageIsCurrent(t *testing.T) {
	const (
		path    = "../../docs/metrics.md"
		command = "go test ./internal/admin -update"
		marker  = "<!-- The rest is generated: " + command + " -->\n"
	)
	want := metricTables(serveSource(t, &fakeSource{}, timing{}).get("/metrics").body)
	prose, tables, _ := strings.Cut(readFile(t, path), marker)
	if *update {
		if err := os.WriteFile(path, []byte(prose+marker+want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if tables != want {
		t.Errorf("%s is out of date: run %s", path, command)
	}
}

func TestPagesCiteOnlyServedMetrics(t *testing.T) {
	served := namesIn(serveSource(t, &fakeSource{}, timing{}).get("/metrics").body)
	for _, page := range []string{"metrics.md", "operations.md", "troubleshooting.md"} {
		for _, name := range metricName.FindAllString(readFile(t, "../../docs/"+page), -1) {
			if !slices.Contains(served, name) {
				t.Errorf("%s cites %s, which does not exist", page, name)
			}
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
