package summary

import (
	"slices"
	"testing"
)

// Covers R2302 and R2650.
func TestLoadPairFindsTheOtherHalf(t *testing.T) {
	f := func(session string, cataloged []string, want ...string) {
		t.Helper()
		var got []string
		load := func(name string) bool {
			exists := slices.Contains(cataloged, name)
			if exists {
				got = append(got, name)
			}
			return exists
		}
		NewSet().NewTable("", nil).LoadPair(session, load, func(_, _ string) bool { return true })
		if !slices.Equal(got, want) {
			t.Errorf("%s among %q loads %q, want %q", session, cataloged, got, want)
		}
	}
	f("job.3", []string{"job", "job.2", "job.otel"}, "job.otel", "job", "job.2")
	f("job.3", []string{"job.otel", "job.3.otel"}, "job.3.otel")
	f("job.1", []string{"job", "job.otel"})
}
