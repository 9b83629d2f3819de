package cluster

import (
	"bytes"
	"regexp"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// Covers R2621.
func FuzzBucketKeys(f *testing.F) {
	packed, _ := packValue([]byte("data"))
	f.Add("blue", "2026-01-01", packed)
	f.Add("", "", []byte{})
	f.Add("a.b *>\x00\xff", headKey(history.ItemKey{Kind: history.ItemUsage, Fleet: "x"}), []byte("\xff\xff\xff\xff\x0f"))
	valid := regexp.MustCompile(`^item\.[\w-]+$`)
	f.Fuzz(func(t *testing.T, fleet, name string, data []byte) {
		key := history.ItemKey{Kind: history.ItemUsage, Fleet: fleet, Name: name}
		if got, ok := parseHeadKey(headKey(key)); !ok || got != key || !valid.MatchString(headKey(key)) {
			t.Fatalf("%q is read as %q", headKey(key), got)
		}
		if got, ok := parseHeadKey(name); ok && headKey(got) != name {
			t.Fatalf("%q passes for %q", name, headKey(got))
		}
		if got := unpackValue(packValue(data)); got == nil || !bytes.Equal(got, data) {
			t.Fatalf("%q is unpacked as %q", data, got)
		}
		if unpackValue(data, sumOf(data)) == nil || len(unpackValue(data, "")) > 0 {
			t.Fatalf("%q passes for an erasure, or without a checksum", data)
		}
	})
}
