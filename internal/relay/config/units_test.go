package config

import (
	"strings"
	"testing"
)

// R11: a value with a unit gives the same configuration as the bare number.
func TestEveryTimeAndSizeAcceptsUnits(t *testing.T) {
	f := func(name, withUnit, bare string) {
		t.Helper()
		got := mustRead(t, name+"="+withUnit).String()
		if got != mustRead(t, name+"="+bare).String() || got == mustRead(t).String() {
			t.Errorf("%s=%s does not mean %s", name, withUnit, bare)
		}
	}
	for _, v := range Variables() {
		switch {
		case strings.HasSuffix(v.Env, "_MS"):
			f(v.Env, "2m", "120000")
		case v.Env == "SLUICE_IDLE_TIMEOUT", v.Env == "SLUICE_SHUTDOWN_DELAY", v.Env == "SLUICE_DRAIN":
			f(v.Env, "2m", "120")
		case isSize(v.Env):
			f(v.Env, "1.5MiB", "1572864")
		}
	}
	f("AEPWS_RETENTION_MS", "7d", "604800000")
}

func isSize(env string) bool {
	return strings.HasSuffix(env, "_BYTES") || env == "AEP_MAX_BODY" || env == "SLUICE_MAX_EXPORT" || env == "SLUICE_SEND_BUFFER"
}

func TestUnitErrorsSayWhatIsExpected(t *testing.T) {
	f := func(setting, want string) {
		t.Helper()
		if _, err := FromEnv(env(setting)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", setting, err, want)
		}
	}
	f("AEP_MAX_BODY=10m", `"10m" is not a size such as`)
	f("AEP_BUFFER=1GiB", "not a plain decimal integer")
	f("SLUICE_SEND_BUFFER=1GiB", "at most 4MiB")
	f("SLUICE_SEND_BUFFER=1kB", "at least 16KiB")
	f("FIREHOSE_PING_MS=soon", "not a duration such as")
	f("FIREHOSE_PING_MS=2d", "at most 1d")
	f("COMPACTION_INTERVAL_MS=500us", "not a whole number of milliseconds")
}

// Covers R11.
func TestOnlyAnAgeThatDeletesNeedsAUnit(t *testing.T) {
	const cluster = "SLUICE_CLUSTER=nats://127.0.0.1:1 "
	wantRefused(t, cluster+"SLUICE_HISTORY_AGE=60", "SLUICE_HISTORY_AGE: 60 needs a unit, as in 60s for seconds or 60d for days.*")
	wantRefused(t, cluster+"SLUICE_HISTORY_AGE=7", "SLUICE_HISTORY_AGE: 7 needs a unit.*")
	wantRefused(t, cluster+"SLUICE_HISTORY_AGE=0", "SLUICE_HISTORY_AGE: .*at least 1m")
	for _, setting := range []string{
		"SLUICE_HISTORY_AGE=60s", "SLUICE_HISTORY_AGE=60d", "SLUICE_MAX_SUBSCRIBER_AGE=90", "SLUICE_MAX_SUBSCRIBER_AGE=0",
		"SLUICE_USAGE_DAYS=0", "AEPWS_RETENTION_MS=60000",
	} {
		if c := mustRead(t, strings.Fields(cluster+setting)...); len(c.Warnings) > 0 {
			t.Errorf("%s: warnings %q", setting, c.Warnings)
		}
	}
}
