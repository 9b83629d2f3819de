package testrelay

import (
	"os"
	"path/filepath"
	"testing"
)

// Access writes an access file and returns the setting that names it.
func Access(tb testing.TB, text string) string {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), "access.toml")
	must(tb, os.WriteFile(path, []byte(text), 0o600))
	return "SLUICE_ACCESS=" + path
}
