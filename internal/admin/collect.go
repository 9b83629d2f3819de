package admin

import (
	"maps"
	"slices"
	"strconv"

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

// Label names. Their values come from the relay, the operator or a token issuer.
var (
	labelLoop   = []string{"loop"}
	labelsGrant = []string{"fleet", "grant"}
	labelStore  = []string{"store"}
	labelReason = []string{"reason"}
)

// scrape is a prometheus.Collector of prebuilt metrics. The handler builds
// them, because the registry collects on its own goroutines, where a panic
// would end the process.
type scrape []prometheus.Metric

// Describe sends nothing, which makes this an unchecked collector.
func (m scrape) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m scrape) Collect(ch chan<- prometheus.Metric) {
	for _, metric := range m {
		ch <- metric
	}
}

// metricsOf converts a snapshot. A malformed histogram becomes an invalid
// metric, which fails the scrape.
func metricsOf(s *Snapshot) scrape {
	var out scrape
	out = addScalars(out, relayScalars, s, nil)
	out = addDistributions(out, relayDistributions, s, nil)
	out = addReasons(out, relayReasons, s)
	out = addResponses(out, s.Responses)
	for i := range s.Grants {
		g := &s.Grants[i]
		out = addScalars(out, grantScalars, g, labelsGrant, g.Fleet, g.Name)
	}
	for store, commits := range s.Commits {
		out = addScalars(out, storeScalars, &commits, labelStore, store)
	}
	if s.History != nil {
		out = addScalars(out, historyScalars, s.History, nil)
	}
	if s.Cluster != nil {
		out = addScalars(out, clusterScalars, s.Cluster, nil)
	}
	if s.Sync != nil {
		out = addScalars(out, syncScalars, s.Sync, nil)
		out = addReasons(out, syncReasons, s.Sync)
	}
	if s.AEPWS != nil {
		out = addScalars(out, aepwsScalars, s.AEPWS, nil)
		out = addReasons(out, aepwsReasons, s.AEPWS)
	}
	if s.Firehose != nil {
		out = addFirehose(out, s.Firehose)
	}
	for i := range s.Loops {
		l := &s.Loops[i]
		out = addScalars(out, loopScalars, l, labelLoop, strconv.Itoa(l.ID))
		out = addDistributions(out, loopDistributions, l, labelLoop, strconv.Itoa(l.ID))
	}
	return out
}

func addScalars[T any](out scrape, list []scalar[T], from *T, labels []string, values ...string) scrape {
	for i := range list {
		m := &list[i]
		out = addValue(out, prometheus.NewDesc(m.name, m.help, labels, nil), m.counter, m.value(from), values...)
	}
	return out
}

func addValue(out scrape, desc *prometheus.Desc, counter bool, v float64, values ...string) scrape {
	kind := prometheus.GaugeValue
	if counter {
		kind = prometheus.CounterValue
	}
	m, err := prometheus.NewConstMetric(desc, kind, v, values...)
	return appendMetric(out, desc, m, err)
}

func addReasons[T any](out scrape, list []byReason[T], from *T) scrape {
	for _, m := range list {
		desc := prometheus.NewDesc(m.name, m.help, labelReason, nil)
		counts := boundReasons(m.values(from))
		for _, reason := range slices.Sorted(maps.Keys(counts)) {
			out = addValue(out, desc, isCounter, float64(counts[reason]), reason)
		}
	}
	return out
}

func addDistributions[T any](out scrape, list []distribution[T], from *T, labels []string, values ...string) scrape {
	for i := range list {
		desc := prometheus.NewDesc(list[i].name, list[i].help, labels, nil)
		h := list[i].value(from)
		if err := h.validate(); err != nil {
			out = appendMetric(out, desc, nil, err)
			continue
		}
		count, buckets := h.cumulative()
		m, err := prometheus.NewConstHistogram(desc, count, h.Sum, buckets, values...)
		out = appendMetric(out, desc, m, err)
	}
	return out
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

// isReason reports whether a text is a name as Snapshot documents it.
func isReason(text string) bool {
	for i := range len(text) {
		c := text[i]
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '_' && c != '-' {
			return false
		}
	}
	return text != "" && len(text) <= maxReasonBytes
}
