package arch

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"testing"
)

var repositoryLink = regexp.MustCompile(`\]\(https://github\.com/sluice-relay/sluice/blob/\w+/([^)]+)\)`)

// The release's archives and packages hold the manual without the rest of the repository.
func TestPackedManualHasNoDeadLinks(t *testing.T) {
	dir := root(t)
	stage := t.TempDir()
	pack := exec.CommandContext(t.Context(), filepath.Join(dir, ".ci/packaging/manual"), stage)
	if out, err := pack.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	packed := os.DirFS(stage)
	moved := 0
	err := fs.WalkDir(packed, ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(page) != ".md" {
			return err
		}
		for _, link := range brokenLinks(t, packed, page) {
			t.Errorf("%s links to %s, which is not packed", page, link)
		}
		text, err := fs.ReadFile(packed, page)
		for _, m := range repositoryLink.FindAllStringSubmatch(string(text), -1) {
			moved++
			if !resolves(os.DirFS(dir), "README.md", m[1]) {
				t.Errorf("%s links to %s, which is not in the repository", page, m[1])
			}
		}
		return err
	})
	if err != nil || moved == 0 {
		t.Errorf("%d links lead to the repository: %v", moved, err)
	}
}
