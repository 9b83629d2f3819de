package cluster

import (
	"errors"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// accountConfig starts a server whose account has these limits.
func accountConfig(t *testing.T, limits string) Config {
	cfg := testConfig(natstest.Start(t, 1, "accounts {A {jetstream {"+limits+"}, users: [{user: u, password: p}]}}"))
	cfg.User, cfg.Password = "u", "p"
	return cfg
}

// Covers R3040.
func TestBucketGetsASizeIfTheAccountRequiresOne(t *testing.T) {
	t.Parallel()
	const required = "max_bytes_required: true, "
	for limits, want := range map[string]int64{
		"max_file: 300MB":                        -1,
		required + "max_file: 300MB":             maxBucketBytes,
		required + "max_file: 100MB":             64 << 20,
		required + "disk_max_stream_bytes: 10MB": minBucketBytes,
	} {
		r, warnings := openLogged(t, accountConfig(t, limits))
		if r.Bucket() == nil {
			t.Fatalf("%s: no bucket: %s", limits, warnings)
		}
		if got := r.bucketStream().CachedInfo().Config.MaxBytes; got != want {
			t.Errorf("%s: the size is %d, want %d", limits, got, want)
		}
		r.put(item("x", []byte("data")))
	}
	expectNoBucket(t, accountConfig(t, required+"max_file: 4MB"), "insufficient storage")
}

// Covers R3041.
func TestFullBucketSaysSoAndKeepsItsItems(t *testing.T) {
	t.Parallel()
	f := func(cfg Config, maxBytes int64) {
		t.Helper()
		r := openRig(t, cfg)
		config := r.bucketStream().CachedInfo().Config
		config.MaxBytes = maxBytes
		poll.NoError(t, func() error {
			_, err := r.conn.client().js.UpdateStream(t.Context(), config)
			return err
		})
		kept := item("x", []byte("data"))
		r.put(kept)
		if err := r.bucket.Write(t.Context(), item("x", noise(3<<20))); !errors.Is(err, history.ErrBucketFull) {
			t.Errorf("a write beyond the limit returned %v", err)
		}
		r.expectItems(kept)
		r.put(item("y", noise(256<<10))) // the failed write has given its room back
	}
	f(testConfig(natstest.Start(t, 1)), 1<<20)
	f(testConfig(natstest.Start(t, 3)), 1<<20)
	f(accountConfig(t, "max_file: 2MB"), -1)
}
