package cluster

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// source is a Log that is no node: it writes no heartbeats.
type source struct{ *Log }

// OpenSource connects to an existing stream in order to read it.
func OpenSource(ctx context.Context, cfg Config) (history.Source, error) {
	cfg = cfg.withDefaults()
	link := new(netLink)
	nc, err := connect(cfg, link)
	if err != nil {
		return nil, err
	}
	l := &Log{cfg: cfg, nc: nc, link: link, stream: cfg.Name, prefix: "sluice." + cfg.Name}
	ctx, cancel := awaitAnswer(ctx, nc, requestTimeout)
	defer cancel()
	if l.js, err = jetstream.NewWithAPIPrefix(nc, l.apiPrefix()); err == nil {
		_, err = l.js.Stream(ctx, l.stream)
	}
	if err != nil {
		nc.Close()
		return nil, fmt.Errorf("open the JetStream stream %q (SLUICE_CLUSTER_NAME): %w", l.stream, err)
	}
	return source{l}, nil
}

// Close implements history.Source.
func (s source) Close() error {
	s.nc.Close()
	return nil
}
