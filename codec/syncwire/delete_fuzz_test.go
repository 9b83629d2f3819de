package syncwire

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// FuzzDecodeDeleteBlobs: encoding/json reads the same hashes from an accepted body.
func FuzzDecodeDeleteBlobs(f *testing.F) {
	for _, list := range []string{`[]`, `[1]`, `null`, `[ "\u0041` + strings.Repeat("A", 42) + `" ]`} {
		f.Add([]byte(`{"ownerId":"o","hashes":` + list + `}`))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		_, hashes, err := DecodeDeleteBlobs(body)
		if err != nil {
			return
		}
		var fields map[string]json.RawMessage
		var want []string
		if json.Unmarshal(body, &fields) != nil || json.Unmarshal(fields["hashes"], &want) != nil || !slices.Equal(hashes, want) {
			t.Errorf("%q: got %q, want %q", body, hashes, want)
		}
	})
}
