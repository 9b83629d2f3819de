//go:build linux

package adapter

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// R2848
func TestTailReadsWholeLinesOfTheEnd(t *testing.T) {
	path := filepath.Join(t.TempDir(), "transcript")
	f := func(path string, from int64, want string, wantNext int64) {
		t.Helper()
		got := ""
		next := tailFile(path, from, func(line []byte) bool {
			got += string(line[max(0, len(line)-5):])
			return string(line) != "wait\n"
		})
		if got != want || next != wantNext {
			t.Errorf("from %d: read %q up to %d, want %q up to %d", from, got, next, want, wantNext)
		}
	}
	f(path, 0, "", 0)
	f(filepath.Dir(path), 0, "", 0)
	must(t, os.WriteFile(path, []byte("a\nwait\nb\nhalf"), 0o600))
	f(path, 0, "a\nwait\n", 2)
	f(path, 7, "b\n", 9)
	f(path, 99, "", 13)
	must(t, os.WriteFile(path, []byte("old\n"+strings.Repeat("x", maxTailBytes)+"\n"), 0o600))
	f(path, 0, "xxxx\n", maxTailBytes+5)
}
