package main

import (
	"strings"
	"testing"
)

func TestABadDistanceIsAUsageError(t *testing.T) {
	f := func(args, want string) {
		t.Helper()
		code, _, stderr := run(t, append([]string{"distance", "--out", t.TempDir()}, strings.Fields(args)...)...)
		if code != exitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit %d, %q", args, code, stderr)
		}
	}
	f("--link moon", "near, far, phone and slow")
	f("--slow-sync=-1ms", "between")
	f("--slow-sync 1ns", "between")
	f("--nats-rtt 1h", "between")
	f("--only nothing", "matches none of the loads")
}
