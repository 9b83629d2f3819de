package doctor

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestHistoryOfARealRelay(t *testing.T) {
	t.Parallel()
	r := testrelay.SpawnKilled(t, "SLUICE_HISTORY=8MiB", "SLUICE_HISTORY_AGE=2h", "SLUICE_SURFACES=aep", "SLUICE_DATA="+t.TempDir())
	found := examine(t, r.Addr, "", Options{Admin: "http://" + r.Admin, Publish: true})
	want(t, found, "history", OK, "on disk, up to 8MiB, for 2h")
	want(t, found, "publish", OK)
}

func TestHistoryVerdicts(t *testing.T) {
	f := func(metrics string, verdict Verdict, seen string) {
		t.Helper()
		d := &doctor{metrics: readMetrics(metrics)}
		if got := d.checkHistory(t.Context()); got.verdict != verdict || !strings.Contains(got.seen, seen) {
			t.Errorf("%q: %+v, want %v with %q", metrics, got, verdict, seen)
		}
	}
	const durable = "sluice_history_limit_bytes 1024\n"
	f(durable+"sluice_history_damaged_batches_total 1", Warn, "unreadable")
	f("", OK, "in memory only")
	f(durable+"sluice_cluster_nodes 3", OK, "nodes alive: 3")
	f(durable+"sluice_cluster_nodes 3\nsluice_cluster_unlimited_fleets 2", Warn, "push the others out of it: 2") // R1819
	f(durable+"sluice_cluster_nodes 3\nsluice_cluster_nats_outdated 1", Warn, "too old, and can deadlock")       // R4420
	f(durable+"sluice_cluster_nats_outdated 1\nsluice_cluster_silence_seconds 8", Fail, "too old")
	f(durable+"sluice_cluster_nats_outdated 1\nsluice_history_damaged_batches_total 2", Warn, "atomic batches; unreadable batches: 2")
	f(durable+"sluice_cluster_bucket_lacks_replicas 1", Warn, "fewer replicas") // R3041
	f(durable+"sluice_cluster_bucket_lacks_replicas 0", OK, "")
	f(durable+"sluice_cluster_silence_seconds 8", Fail, "for 8 s")
	f(durable+"sluice_history_timeouts_total 2", Warn, "timed out: 2")
}

// Covers R4738.
func TestARefusedSubscriptionHidesNoOtherWarning(t *testing.T) {
	f := func(metrics string, verdict Verdict, texts ...string) {
		t.Helper()
		d := &doctor{metrics: readMetrics("sluice_history_limit_bytes 1024\nsluice_cluster_subscriptions_refused 1\n" + metrics)}
		got := d.checkHistory(t.Context())
		for _, text := range append(texts, "refuses subscriptions") {
			if got.verdict != verdict || !strings.Contains(got.seen+got.advice, text) {
				t.Errorf("%q: %+v, want %v with %q", metrics, got, verdict, text)
			}
		}
	}
	f("", Warn, adviceSubscriptions)
	f("sluice_cluster_unlimited_fleets 2\nsluice_cluster_nats_outdated 1", Warn,
		"push the others", "too old", adviceSubscriptions, adviceBytes, adviceOldNATS)
	f("sluice_cluster_silence_seconds 8", Fail, "for 8 s")
}

// Covers R2825.
func TestALongReadIsNamed(t *testing.T) {
	f := func(metrics string, verdict Verdict, isNamed bool) {
		t.Helper()
		d := &doctor{metrics: readMetrics("sluice_history_limit_bytes 1024\n" + metrics)}
		got := d.checkHistory(t.Context())
		if got.verdict != verdict || strings.Contains(got.seen, "long read") != isNamed || strings.Contains(got.advice, "backup") != isNamed {
			t.Errorf("%q: %+v, want %v, and a long read named: %v", metrics, got, verdict, isNamed)
		}
	}
	f("sluice_history_wal_bytes 67108864", OK, false)
	f("sluice_history_wal_bytes 200000000", Warn, true)
	f("sluice_history_wal_bytes 40000000\nsluice_history_wal_full 1", Fail, true)
	f("sluice_history_wal_full 1\nsluice_history_stalled_seconds 8", Fail, true)
	f("sluice_history_wal_bytes 40000000\nsluice_history_stalled_seconds 8", Fail, false)
}

// Covers R3041.
func TestAMissingOrFullBucketIsNamed(t *testing.T) {
	for metrics, seen := range map[string]string{
		"sluice_checkpoint_failing 0\nsluice_cluster_bucket_missing 1": "no bucket",
		"sluice_checkpoint_failing 1\nsluice_cluster_bucket_full 1":    "is full",
	} {
		d := &doctor{metrics: readMetrics(metrics)}
		if got := d.checkCheckpoint(t.Context()); got.verdict != Warn || !strings.Contains(got.seen, seen) {
			t.Errorf("%q: %+v, want a warning with %q", metrics, got, seen)
		}
	}
}
