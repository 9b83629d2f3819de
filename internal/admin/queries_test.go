package admin

import (
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const deployDir = "../../docs/deploy/"

type object = map[string]any

var (
	// selector matches a series name and its matchers.
	selector = regexp.MustCompile(`\b((?:sluice|process|go)_\w+|up\b)(?:\{([^}]*)\})?`)
	matcher  = regexp.MustCompile(`(\w+)[=!~]+"`)
	// labelUse matches the labels of a grouping or of a template.
	labelUse = regexp.MustCompile(`\b(?:by|without|on|ignoring) \(([^)]*)\)|\{\{ ?(?:\$labels\.)?(\w+)`)
	// querySyntax matches the other words of a query: ranges, functions and numbers.
	querySyntax = regexp.MustCompile(`\[.*?\]|\w+ *\(|\b\d+\b`)
)

// queryableMetrics is servedMetrics plus the series that Prometheus derives.
func queryableMetrics(t *testing.T) metricList {
	list := servedMetrics(t)
	for name, m := range maps.Clone(list) {
		if m.kind == "histogram" {
			m.kind = ""
			list[name+"_sum"], list[name+"_count"] = m, m
			m.labels = append(m.labels, "le")
			list[name+"_bucket"] = m
		}
	}
	list["up"] = metric{name: "up", help: "1 if the last scrape succeeded."}
	return list
}

// describe returns the help of each metric in a query.
func (list metricList) describe(expr string) (help []string) {
	for _, s := range selector.FindAllStringSubmatch(expr, -1) {
		help = append(help, list[s[1]].name+": "+list[s[1]].help)
	}
	return slices.Compact(help)
}

// unknown returns the names in a query and its template that do not exist.
func (list metricList) unknown(c curve) []string {
	rest := labelUse.ReplaceAllString(selector.ReplaceAllString(c.expr, ""), "")
	names := word.FindAllString(querySyntax.ReplaceAllString(rest, ""), -1)
	for _, s := range selector.FindAllStringSubmatch(c.expr, -1) {
		m, ok := list[s[1]]
		if !ok || m.kind == "histogram" {
			names = append(names, s[1])
		}
		for _, use := range append(matcher.FindAllStringSubmatch(s[2], -1), labelUse.FindAllStringSubmatch(c.expr+c.legend, -1)...) {
			for _, label := range word.FindAllString(strings.Join(use[1:], " "), -1) {
				if label != "job" && label != "instance" && !slices.Contains(m.labels, label) {
					names = append(names, label)
				}
			}
		}
	}
	return names
}

func TestQueriesNameOnlyServedMetricsAndLabels(t *testing.T) {
	list := queryableMetrics(t)
	queries := list.curves()
	for _, a := range alerts {
		queries = append(queries, curve{a.summary, a.expr})
	}
	for _, v := range variables {
		queries = append(queries, curve{"{{" + v.label + "}}", v.series})
	}
	for _, q := range queries {
		if names := list.unknown(q); len(names) > 0 {
			t.Errorf("%s: %q do not exist", q.expr, names)
		}
	}
}

func TestUnknownNamesAreFound(t *testing.T) {
	list := queryableMetrics(t)
	for name, q := range map[string]curve{
		"sluice_none": {"", "rate(sluice_none[5m])"},
		"slice_ready": {"", "slice_ready == 0"},
		"code":        {"", `sluice_http_responses_total{code=~"5.."}`},
		"loop":        {"", "sum by (job, loop) (sluice_ready)"},
		"host":        {"{{ $labels.host }}", "sluice_ready"},
		"store":       {"{{store}}", "sluice_ready"},
	} {
		if got := list.unknown(q); !slices.Equal(got, []string{name}) {
			t.Errorf("%v: found %q, want %s", q, got, name)
		}
	}
}

func TestPromtoolAcceptsConfigRulesAndMetrics(t *testing.T) {
	promtool(t, "", "check", "config", "--lint-fatal", deployDir+"prometheus.yml") // and its rule file
	promtool(t, serveSource(t, &fakeSource{}, timing{}).get("/metrics").body, "check", "metrics")
}

func TestPromtoolAcceptsDashboardQueries(t *testing.T) {
	var rules []object
	for i, c := range queryableMetrics(t).curves() {
		rules = append(rules, object{"record": fmt.Sprint("query", i), "expr": strings.ReplaceAll(c.expr, "$__rate_interval", "1m")})
	}
	promtool(t, "", "check", "rules", tempYAML(t, object{"groups": []object{{"name": "dashboard", "rules": rules}}}))
}

func promtool(t *testing.T, input string, args ...string) {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed; it comes with Prometheus")
	}
	cmd := exec.CommandContext(t.Context(), "promtool", args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", cmd, err, out)
	}
}

// tempYAML writes v as JSON, which is valid YAML, and returns the path.
func tempYAML(t *testing.T, v object) string {
	path := filepath.Join(t.TempDir(), "input.yml")
	writeFile(t, path, indentedJSON(t, v))
	return path
}

func indentedJSON(t *testing.T, v object) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	if err := e.Encode(v); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
