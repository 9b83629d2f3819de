package cluster

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// Covers R3041.
func TestNodeWarnsOnceOfEachBucketWithFewerReplicas(t *testing.T) {
	t.Parallel()
	cfg, lines := testConfig(natstest.Start(t, 3)), make(logLines, 1000)
	cfg.Replicas, cfg.Logger = 1, slog.New(slog.NewTextHandler(lines, nil))
	r := openRig(t, cfg)
	r.putRecord("a.1", "open")
	var logged string
	raise := func(name string, lacks bool, warnings int) {
		t.Helper()
		poll.NoError(t, func() error {
			stream, err := r.find(t.Context(), name)
			if err != nil {
				return err
			}
			config := stream.CachedInfo().Config
			config.Replicas = 3
			return r.updateStream(t.Context(), config)
		})
		poll.Until(t, "the warnings after raising "+name, func() bool {
			r.state()
			_, _, usageErr := r.bucket.Read(t.Context())
			_, recordsErr := r.records.find(t.Context())
			logged += lines.String()
			return usageErr == nil && recordsErr == nil && r.LacksReplicas() == lacks && strings.Count(logged, "fewer replicas") == warnings
		})
	}
	if r.LacksReplicas() {
		t.Fatal("the buckets lack replicas while the stream has one too")
	}
	raise(r.stream, true, 2)
	raise("KV_sluice_usage", true, 2)
	raise("KV_sluice_questions", false, 2)
	for _, name := range []string{"KV_sluice_usage", "KV_sluice_questions"} {
		if !strings.Contains(logged, "nats stream edit "+name+" --replicas 3") {
			t.Errorf("the log lacks the command for %s:\n%s", name, logged)
		}
	}
}

// Covers R5004.
func TestAnErrorNamesItsBucket(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	r.putRecord("a.1", "open")
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // as a timeout does, this gives an error that names nothing
	f := func(bucket string, err error) {
		t.Helper()
		if !errors.Is(err, context.Canceled) || strings.Count(err.Error(), bucket) != 1 {
			t.Errorf("got %v, want the name %s once", err, bucket)
		}
	}
	const questions = "sluice_questions"
	_, err := r.Records().Get(ctx, "f", "a.1")
	f(questions, err)
	_, err = r.Records().Swap(ctx, historytest.NewRecord("f", "a.2", "open"))
	f(questions, err)
	_, err = r.Records().Charges(ctx)
	f(questions, err)
	f(questions, r.Records().List(ctx, history.RecordQuery{}, nil))
	f(questions, r.Records().OfSession(ctx, "f", "a", nil))
	f(questions, r.Records().Erase(ctx, "f", 1))
	f(questions, r.Records().Follow(ctx, nil, nil))
	_, err = r.UsageSize(ctx, "")
	f("sluice_usage", err)
	_, _, err = r.bucket.Read(ctx)
	f("sluice_usage", err)
}
