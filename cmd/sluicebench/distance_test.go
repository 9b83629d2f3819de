package main

import (
	"strings"
	"testing"
)

func TestABadDistanceIsAUsageError(t *testing.T) {
	f := func(args, want string) {
		t.Helper()
		code, _, stderr := run(t, append(strings.Fields(args), "--out", t.TempDir())...)
		if code != exitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit %d, %q", args, code, stderr)
		}
	}
	f("distance --link moon", "near, far, phone and slow")
	f("distance --slow-sync=-1ms", "between")
	f("distance --slow-sync 1ns", "between")
	f("distance --nats-rtt 1h", "between")
	f("distance --only nothing", "matches none of the loads")
	for _, name := range readSQLite {
		f(name+" --nats-rtt 2ms", "does not apply")
	}
}
