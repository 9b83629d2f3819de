package admin

import (
	"fmt"
	"net/http"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/surface/report"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// logEvery is the minimum interval between log lines about failed pages.
const logEvery = time.Minute

// exporter serves the metrics page and counts its failures.
type exporter struct {
	// Immutable after construction.
	s        *Server
	registry *prometheus.Registry // metrics that outlive a scrape
	failures *prometheus.CounterVec
	refusals prometheus.Counter
	scrapes  promhttp.HandlerOpts

	responses responseCounts

	// Atomic.
	loggedAt atomic.Int64 // unix nanoseconds of the last line on a failure
}

func newExporter(s *Server) (*exporter, error) {
	e := &exporter{s: s, registry: prometheus.NewRegistry()}
	e.responses.counts = map[Response]int64{}
	e.failures = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "sluice_admin_failures_total",
		Help: "Requests to the admin listener that failed.",
	}, []string{"page"})
	for _, page := range []string{"metrics", "consumers"} {
		e.failures.WithLabelValues(page)
	}
	e.refusals = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "sluice_admin_refusals_total",
		Help: "Requests to the admin listener refused for their Host or Origin.",
	})
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Name:        "sluice_build_info",
		Help:        "Always 1; the labels identify the build.",
		ConstLabels: prometheus.Labels{"version": report.Clean(s.cfg.Version, report.NameBytes), "goversion": runtime.Version()},
	})
	build.Set(1)
	for _, c := range []prometheus.Collector{
		e.failures, e.refusals, build,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "sluice_admin_connections",
			Help: "Open connections of the admin listener (at most 32).",
		}, func() float64 { return float64(s.listener.open.Load()) }),
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	} {
		if err := e.registry.Register(c); err != nil {
			return nil, fmt.Errorf("admin: metrics: %w", err)
		}
	}
	e.scrapes = promhttp.HandlerOpts{
		ErrorLog:      scrapeLog{e},
		ErrorHandling: promhttp.HTTPErrorOnError,
		// Not zstd: its encoder takes megabytes for a page of some kilobytes.
		OfferedCompressions: []promhttp.Compression{promhttp.Identity, promhttp.Gzip},
	}
	return e, nil
}

// serve answers a scrape from one snapshot. It calls the source here rather
// than in a collector, so that a panic ends only this request. Without a
// snapshot the whole scrape fails, which monitoring can alert on.
func (e *exporter) serve(w http.ResponseWriter, r *http.Request) {
	snap, err := e.s.snapshot(r.Context(), "metrics")
	if err != nil {
		writeText(w, http.StatusServiceUnavailable, "no snapshot: "+err.Error()+"\n")
		return
	}
	var own report.Metrics
	own.Gauge("sluice_ready", "1 if the relay is ready for traffic, otherwise 0.", e.s.cfg.Source.Ready() == nil)
	addResponses(&own, e.responses.clone())
	metrics := append(metricsOf(snap), convert(own)...)
	once := prometheus.NewRegistry()
	once.MustRegister(metrics) // it describes nothing that could clash
	promhttp.HandlerFor(prometheus.Gatherers{e.registry, once}, e.scrapes).ServeHTTP(w, r)
}

// failed counts a failed page and logs it at most once per logEvery.
func (e *exporter) failed(page string, err error) {
	e.failures.WithLabelValues(page).Inc()
	now, last := time.Now().UnixNano(), e.loggedAt.Load()
	if (last != 0 && now-last < int64(logEvery)) || !e.loggedAt.CompareAndSwap(last, now) {
		return
	}
	e.s.cfg.Log.Warn("admin page failed", "page", page, "error", err)
}

// scrapeLog takes the errors of gathering and writing metrics.
type scrapeLog struct{ e *exporter }

// Println implements promhttp.Logger.
func (l scrapeLog) Println(v ...any) {
	l.e.failed("metrics", fmt.Errorf("admin: %s", fmt.Sprint(v...)))
}
