//go:build unix

package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// Covers R1515.
func TestNoOwnerChangesThroughALink(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root gives files away")
	}
	const user = 65534
	data, other := t.TempDir(), t.TempDir()
	in := func(name string) string { return filepath.Join(data, name) }
	file := filepath.Join(other, "file")
	if err := errors.Join(os.Chown(data, user, user), os.WriteFile(file, nil, 0o600), os.Symlink(file, in("link")), os.Link(file, in("hard")),
		os.Symlink("missing", in("dangling")), os.Symlink(other, in("dir"))); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"link", "hard", "dangling"} {
		if _, err := CreateOwned(in(name), 0o600); !errors.Is(err, fs.ErrExist) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	for _, dir := range []string{"dir", "a/b"} {
		if err := MkdirOwned(in(dir)); err != nil {
			t.Fatal(err)
		}
		f, err := CreateOwned(in(dir+"/new"), 0o600)
		if err != nil || f.Close() != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]int{"link": 0, "dir": 0, "dir/new": 0, "a": user, "a/b": user, "a/b/new": user} {
		if info, err := os.Stat(in(name)); err != nil || Owner(info) != want {
			t.Errorf("%s does not belong to %d: %v", name, want, err)
		}
	}
}
