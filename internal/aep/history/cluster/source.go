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
	l, err := connectExisting(ctx, cfg, func(l *Log) string { return l.stream })
	if err != nil {
		return nil, err
	}
	return source{l}, nil
}

// OpenRecords connects to the kept questions of an existing cluster, without becoming a node. It
// fails if they have no bucket, so that a wrong name does not pass for one without questions.
func OpenRecords(ctx context.Context, cfg Config) (records history.Records, disconnect func(), err error) {
	l, err := connectExisting(ctx, cfg, func(l *Log) string { return l.records.bucket.stream() })
	if err != nil {
		return nil, nil, err
	}
	return l.records, l.conn.close, nil
}

func connectExisting(ctx context.Context, cfg Config, streamOf func(*Log) string) (*Log, error) {
	l, err := connectLog(cfg)
	if err != nil {
		return nil, err
	}
	if _, err := l.find(ctx, streamOf(l)); err != nil {
		l.conn.close()
		return nil, fmt.Errorf("open the JetStream stream %q (SLUICE_CLUSTER_NAME): %w", streamOf(l), err)
	}
	return l, nil
}

// Close implements history.Source.
func (s source) Close() error {
	s.conn.close()
	return nil
}
