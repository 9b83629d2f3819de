package scenario

import (
	"context"

	"github.com/sluice-relay/sluice/bench/load"
)

// ingestSessions is how many sessions the posted events belong to.
const ingestSessions = 10

// ingest posts distinct events. Unlike in a fan-out, the kernel accounts for
// little of the cost.
func (s *session) ingest(ctx context.Context, l Load, m *meter) (Result, error) {
	template, err := newTemplate(l.SizeBytes, ingestSessions)
	if err != nil {
		return Result{}, err
	}
	first := s.events
	s.events += l.Warmup + l.Events
	out, err := load.Ingest(ctx, load.IngestLoad{
		Addr: s.server.Addr, TLS: s.server.TLS(), Conns: l.Conns, Requests: (l.Warmup + l.Events) / l.Lines, Warmup: l.Warmup / l.Lines,
		Body: func(dst []byte, request int) []byte {
			return template.appendRequest(dst, first+request*l.Lines, l.Lines)
		},
		OnMeasure: m.mark, Timeout: loadTimeout + m.length,
	})
	if err != nil {
		return Result{}, err
	}
	res := s.result(l)
	res.Events = int64(l.Events)
	res.Wall, res.ClientCPU = out.Wall, out.ClientCPU
	res.Latency, res.FailedCalls = quantiles(out.Latency), out.Failed
	return res, nil
}

// appendRequest appends one POST of the events [first, first+n).
func (s *template) appendRequest(dst []byte, first, n int) []byte {
	dst = load.AppendPostHead(dst, n, n*(len(s.text)+1))
	for i := range n {
		dst = append(s.appendText(dst, first+i), '\n')
	}
	return dst
}
