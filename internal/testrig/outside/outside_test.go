package outside

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyAMissingSetSkips(t *testing.T) {
	defer func(was string) { dir = was }(dir)
	dir = t.TempDir()
	const name = "vectors/sync-relay.json"
	read := func() (content string) {
		t.Run("read", func(t *testing.T) {
			content = "skipped"
			content = string(Read(t, name))
		})
		return content
	}
	if got := read(); got != "skipped" {
		t.Errorf("without the set: %q", got)
	}
	for _, sub := range []string{"vectors", "aep/schemas"} {
		if err := os.MkdirAll(filepath.Join(dir, sub), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, name), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := read(); got != "{}" {
		t.Errorf("with the set: %q", got)
	}
	if _, found := Find("aep/schemas/absent.json"); !found {
		t.Error("a file that its set lacks would skip the test")
	}
}

func TestUnlistedNameIsRefused(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error(`"make test" could not report this name as missing`)
		}
	}()
	Find("aep/schemas-2/a.json")
}
