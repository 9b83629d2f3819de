package admin

import (
	"maps"
	"slices"

	"github.com/sluice-relay/sluice/internal/surface/report"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// maxReasons bounds the values of the label reason (ADMIN-3).
	maxReasons = 32
	// maxReasonBytes bounds one value.
	maxReasonBytes = 40
	// otherReason collects reasons that are malformed or exceed maxReasons.
	otherReason = "other"
)

// scrape is a prometheus.Collector of prebuilt metrics. The handler builds
// them, because the registry collects on its own goroutines, where a panic
// would end the process.
type scrape []prometheus.Metric

// Describe sends nothing, which makes this an unchecked collector.
func (scrape) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (out scrape) Collect(ch chan<- prometheus.Metric) {
	for _, metric := range out {
		ch <- metric
	}
}

// metricsOf converts a snapshot. A malformed histogram becomes an invalid
// metric, which fails the scrape.
func metricsOf(s *Snapshot) scrape {
	return append(convert(s.Metrics()), s.histograms()...)
}

func convert(metrics report.Metrics) (out scrape) {
	for _, m := range metrics {
		if m.Reasons == nil {
			out = out.add(m, m.Value, m.Labels...)
		}
		for reason, n := range boundReasons(m.Reasons) {
			out = out.add(m, float64(n), "reason", reason)
		}
	}
	return out
}

// add appends one series of a metric. labels has pairs of name and value.
func (out scrape) add(m report.Metric, value float64, labels ...string) scrape {
	kind := prometheus.GaugeValue
	if m.IsCounter {
		kind = prometheus.CounterValue
	}
	desc := describe(m.Name, m.Help, labels)
	metric, err := prometheus.NewConstMetric(desc, kind, value)
	return appendMetric(out, desc, metric, err)
}

func (out scrape) addHistogram(name, help string, h *Histogram, labels ...string) scrape {
	desc := describe(name, help, labels)
	if err := h.validate(); err != nil {
		return appendMetric(out, desc, nil, err)
	}
	count, buckets := h.cumulative()
	metric, err := prometheus.NewConstHistogram(desc, count, h.Sum, buckets)
	return appendMetric(out, desc, metric, err)
}

func describe(name, help string, labels []string) *prometheus.Desc {
	fixed := prometheus.Labels{}
	for pair := range slices.Chunk(labels, 2) {
		fixed[pair[0]] = pair[1]
	}
	return prometheus.NewDesc(name, help, nil, fixed)
}

// appendMetric appends m, or an invalid metric if err is set.
func appendMetric(out scrape, desc *prometheus.Desc, m prometheus.Metric, err error) scrape {
	if err != nil {
		m = prometheus.NewInvalidMetric(desc, err)
	}
	return append(out, m)
}

// boundReasons keeps up to maxReasons well-formed reasons and sums the rest
// under otherReason, so that client text cannot create series (ADMIN-3).
func boundReasons(counts map[string]int64) map[string]int64 {
	out := make(map[string]int64, len(counts))
	for _, reason := range slices.Sorted(maps.Keys(counts)) {
		name := reason
		if !isReason(name) || len(out) >= maxReasons-1 {
			name = otherReason
		}
		out[name] += counts[reason]
	}
	return out
}

// isReason reports whether a text is a name as report.Metrics.Reasons requires.
func isReason(text string) bool {
	for i := range len(text) {
		c := text[i]
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '_' && c != '-' {
			return false
		}
	}
	return text != "" && len(text) <= maxReasonBytes
}
