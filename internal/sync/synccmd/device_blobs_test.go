package synccmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

func TestAttachJSONHasBothSpellings(t *testing.T) {
	var m map[string]any
	if err := json.Unmarshal([]byte(mustDevice(t, restored(t, "one"), "hello", "attach", "--json", "-")), &m); err != nil {
		t.Fatal(err)
	}
	for name, alias := range map[string]string{
		"version": "Version", "ownerId": "OwnerID", "blobId": "BlobID", "mimeType": "MimeType",
		"byteSize": "ByteSize", "chunkSize": "ChunkSize", "sha256": "SHA256", "createdAt": "CreatedAt",
	} {
		if m[name] == nil || m[name] != m[alias] {
			t.Errorf("%s is %v, %s is %v", name, m[name], alias, m[alias])
		}
	}
	for name, want := range map[string]string{"chunks": `"plaintextSize":5`, "Chunks": `"PlaintextSize":5`} {
		if got, _ := json.Marshal(m[name]); !strings.Contains(string(got), want) {
			t.Errorf("%s is %s", name, got)
		}
	}
}

// TestAttachReuse: D55.
func TestAttachReuse(t *testing.T) {
	dir := restored(t, "one")
	first := mustDevice(t, dir, "", "attach", cmdtest.File(t, "a.png", "hello"))
	f := func(reused bool, content string, args ...string) {
		t.Helper()
		if got := mustDevice(t, dir, content, append([]string{"attach"}, args...)...); (got == first) != reused {
			t.Errorf("%q %q: got %q, the first is %q", content, args, got, first)
		}
	}
	f(true, "hello", "--reuse", "-")
	f(true, "hello", "--reuse", "--mime", "image/png", "-")
	f(false, "other", "--reuse", "-")
	f(false, "hello", "--reuse", "--mime", "a/b", "-")
	f(false, "hello", "-")
}
