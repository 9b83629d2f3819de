package cluster

import (
	"context"
	"fmt"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// source is a Log that is no node: it writes no heartbeats.
type source struct{ *Log }

// OpenSource connects to an existing stream in order to read it.
func OpenSource(ctx context.Context, cfg Config) (history.Source, error) {
	l, err := connectLog(cfg)
	if err != nil {
		return nil, err
	}
	if _, err := l.find(ctx, l.stream); err != nil {
		l.conn.close()
		return nil, fmt.Errorf("open the JetStream stream %q (SLUICE_CLUSTER_NAME): %w", l.stream, err)
	}
	return source{l}, nil
}

// Close implements history.Source.
func (s source) Close() error {
	s.conn.close()
	return nil
}
