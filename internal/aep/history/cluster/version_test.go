package cluster

import (
	"strings"
	"testing"
)

// Covers R4420.
func TestEachLineOfNATSHasItsOwnMinimum(t *testing.T) {
	f := func(want string, versions ...string) {
		t.Helper()
		for _, version := range versions {
			if got := faultsOf(version); !strings.Contains(got, want) || (got == "") != (want == "") {
				t.Errorf("%q has the faults %q, want %q", version, got, want)
			}
		}
	}
	f("history is read", "2.11.17", "2.12.1", "2.12.2-RC.1")
	f("deadlock in an atomic batch", "2.12.2", "2.12.7")
	f("during an atomic batch", "2.12.8", "2.12.11", "2.12.12-RC.1", "2.13.0-dev", "2.13.20", "2.14.0-RC.1", "2.14.2", "2.14.3-RC.2")
	f("", "2.12.12", "2.12.13-RC.1", "2.12.100", "2.14.3", "2.14.3+build-7", "2.14.10", "2.15.0-RC.1", "3.0.0")
	f("", "", "2", "unknown")
}
