package report

import (
	"fmt"
	"slices"
	"time"
)

// Metric is one series, or one series for each reason.
type Metric struct {
	Name, Help string
	IsCounter  bool
	// Labels has pairs of name and value. No value may come from a client.
	Labels []string
	Value  float64
	// Reasons, if not nil, replaces Value with counts by the label "reason".
	Reasons map[string]int64
}

// Metrics collects the numbers of one scrape. A value is an integer, a float64,
// a bool or a time.Duration, which is reported in seconds.
type Metrics []Metric

// Counter adds a number that starts at 0 with the process and never goes down.
func (m *Metrics) Counter(name, help string, value any, labels ...string) {
	*m = append(*m, Metric{Name: name, Help: help, IsCounter: true, Labels: labels, Value: number(value)})
}

// Gauge adds a number that may go down.
func (m *Metrics) Gauge(name, help string, value any, labels ...string) {
	*m = append(*m, Metric{Name: name, Help: help, Labels: labels, Value: number(value)})
}

// Reasons adds a counter with the label "reason", or more reasons to one of that
// name. Reasons are a fixed set of short names made of lower-case letters,
// digits, "-" and "_". Include those that alerts use even at 0, because a rate
// misses the first value of a new series.
func (m *Metrics) Reasons(name, help string, counts map[string]int64) {
	if m.Find(name).Name == "" {
		*m = append(*m, Metric{Name: name, Help: help, IsCounter: true, Reasons: map[string]int64{}})
	}
	sums := m.Find(name).Reasons
	for reason, n := range counts {
		sums[reason] += n
	}
}

// Refusals adds to the connections and requests that were refused unserved.
func (m *Metrics) Refusals(counts map[string]int64) {
	m.Reasons("sluice_refusals_total", "Connections and requests refused: cap, per_address, rate, descriptors, memory, failed or accept_errors.", counts)
}

// Commits adds the number and the total duration of a store's commits.
func (m *Metrics) Commits(store string, count any, took time.Duration) {
	m.Counter("sluice_store_commits_total", "Commits of a store: sync, aepws, firehose or history.", count, "store", store)
	m.Counter("sluice_store_commit_seconds_total", "Time that a store spent in commits.", took, "store", store)
}

// Find returns the first metric with a name, or the zero Metric.
func (m Metrics) Find(name string) Metric {
	if i := slices.IndexFunc(m, func(x Metric) bool { return x.Name == name }); i >= 0 {
		return m[i]
	}
	return Metric{}
}

func number(value any) float64 {
	switch v := value.(type) {
	case int:
		return float64(v)
	case int64:
		return float64(v)
	case uint64:
		return float64(v)
	case float64:
		return v
	case time.Duration:
		return v.Seconds()
	case bool:
		if v {
			return 1
		}
		return 0
	}
	panic(fmt.Sprintf("report: a metric's value is a %T", value))
}
