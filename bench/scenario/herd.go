package scenario

import (
	"context"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
)

const (
	// herdSeen is how many of the events the herd has seen before.
	herdSeen = 20
	// probeEvery is the interval between health checks while the herd connects.
	probeEvery = 20 * time.Millisecond
)

// herd publishes the load's events, connects all consumers at once with a
// resume position, and waits until they have caught up. Time counts from the
// first connect.
func (s *session) herd(ctx context.Context, l Load, m *meter) (Result, error) {
	template, err := newTemplate(l.SizeBytes, 1)
	if err != nil {
		return Result{}, err
	}
	if _, err := load.Ingest(ctx, load.IngestLoad{
		Addr: s.server.Addr, TLS: s.server.TLS(), Conns: 1, Requests: 1, Timeout: loadTimeout,
		Body: func(dst []byte, _ int) []byte { return template.appendRequest(dst, 0, l.Events) },
	}); err != nil {
		return Result{}, err
	}
	c := load.Class{Name: "herd", Count: s.scenario.Consumers, Kind: s.scenario.Kind, First: herdSeen}
	s.target.consumer(&c, ask{
		kind: s.scenario.Kind, session: relaySession, after: fmt.Sprintf("%s:0:%d", relaySession, firstSeq+herdSeen-1),
	})

	prober := load.StartProber(s.server.Addr, s.server.TLS(), "/healthz", probeEvery, connectTimeout)
	m.mark(true)
	began := time.Now()
	_, out, err := s.client.Herd(ctx, []load.Class{c}, load.Load{Published: l.Events, Timeout: loadTimeout})
	took := time.Since(began)
	m.mark(false)
	health := prober.Stop()
	if err != nil {
		return Result{}, err
	}
	res := s.result(l)
	res.IdleBytesPerConn = nil
	res.fill(out)
	res.Wall = took
	q := quantiles(health.Latency)
	res.FailedCalls = health.Failed
	res.Probe = &q
	return res, nil
}
