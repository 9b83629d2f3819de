package scenario

import (
	"context"
	"fmt"

	"github.com/sluice-relay/sluice/bench/load"
)

// ingestSessions is how many sessions the posted events belong to.
const ingestSessions = 10

// ingest posts distinct events. Unlike in a fan-out, the kernel accounts for
// little of the cost.
func (r *stepRunner) ingest(ctx context.Context, l Load) error {
	template, err := newTemplate(l.SizeBytes, ingestSessions)
	if err != nil {
		return err
	}
	first := r.events
	r.events += l.Warmup + l.Events
	m := r.meter(l)
	out, err := load.Ingest(ctx, load.IngestLoad{
		Addr: r.launched.addr, TLS: r.launched.tls, Conns: l.Conns, Requests: (l.Warmup + l.Events) / l.Lines, Warmup: l.Warmup / l.Lines,
		Body: func(dst []byte, request int) []byte {
			return template.appendRequest(dst, first+request*l.Lines, l.Lines)
		},
		OnMeasure: m.mark, Timeout: loadTimeout,
	})
	m.end()
	switch {
	case err != nil:
		return err
	case m.err != nil:
		return m.err
	}
	res := r.result(l)
	m.fill(&res)
	res.Events = int64(l.Events)
	res.Wall = out.Wall
	res.ClientCPU = out.ClientCPU
	res.Latency, res.FailedCalls = quantiles(out.Latency), out.Failed
	r.results = append(r.results, res)
	return nil
}

// appendRequest appends one POST of the events [first, first+n).
func (s *template) appendRequest(dst []byte, first, n int) []byte {
	dst = appendPostHead(dst, n, n*(len(s.text)+1))
	for i := range n {
		dst = append(s.appendText(dst, first+i), '\n')
	}
	return dst
}

// appendPostHead appends the head of a POST of n events.
func appendPostHead(dst []byte, n, bodyBytes int) []byte {
	kind := "application/x-ndjson"
	if n == 1 {
		kind = "application/json"
	}
	return fmt.Appendf(dst, "POST /events HTTP/1.1\r\nHost: 127.0.0.1\r\nAEP-Version: 0.1\r\nContent-Type: %s\r\n"+
		"Content-Length: %d\r\n\r\n", kind, bodyBytes)
}
