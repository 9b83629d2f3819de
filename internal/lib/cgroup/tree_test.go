package cgroup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Covers R2790.
func TestFindsTheGroupWithAndWithoutANamespace(t *testing.T) {
	mount := t.TempDir()
	own := filepath.Join(mount, "system.slice", "sluice.service")
	if err := os.MkdirAll(own, 0o755); err != nil {
		t.Fatal(err)
	}
	for list, want := range map[string]string{
		"0::/system.slice/sluice.service\n":              own,
		"4:memory:/a\n0::/system.slice/sluice.service\n": own,
		"0::/\n":           mount,
		"0::/docker/abc\n": mount,
		"0::/..\n":         mount,
		"":                 mount,
	} {
		tree := Tree{Mount: mount, List: list}
		if got := tree.Dir(Unified); got != want {
			t.Errorf("%q: %s, want %s", list, got, want)
		}
	}
}

func FuzzDirs(f *testing.F) {
	mount := f.TempDir()
	f.Add("0::/..\n")
	f.Add("4:cpu,memory:/a/../..\n")
	f.Fuzz(func(t *testing.T, list string) {
		tree := Tree{Mount: mount, List: list}
		for _, dir := range append(tree.Dirs(Unified), tree.Dirs("memory")...) {
			if !strings.HasPrefix(dir, mount) {
				t.Errorf("%q leads out of the mount, to %s", list, dir)
			}
		}
	})
}
