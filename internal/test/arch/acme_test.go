package arch

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	setsDomain    = regexp.MustCompile(`SLUICE_DOMAIN("?[:,]\s*"|=)|--domain\b`)
	setsDirectory = regexp.MustCompile(`SLUICE_ACME_DIRECTORY|--acme-directory`)
	// shellBlock matches a shell example and the line before it.
	shellBlock = regexp.MustCompile("(?m)^(.*)\n *```(?:sh|bash)\n((?s:.*?))```")
)

// Package certs refuses a public authority in a test binary. Tests, scripts and
// examples also run the real program, which would place a real order.
// Covers R964.
func TestNothingRunsWithTheDefaultAuthority(t *testing.T) {
	tree := os.DirFS(root(t))
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == ".git" || name == "bin" || name == "bench/out":
			if entry.IsDir() {
				return fs.SkipDir
			}
			return nil
		case !entry.Type().IsRegular():
			return nil
		}
		isPage := strings.HasSuffix(name, ".md")
		if !isPage && !strings.HasSuffix(name, "_test.go") && !runsRelays(name) {
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		scripts := [][]byte{text}
		if isPage {
			scripts = nil
			for _, m := range shellBlock.FindAllSubmatch(text, -1) {
				if !strings.Contains(string(m[1]), "example: skip") {
					scripts = append(scripts, m[2])
				}
			}
		}
		for _, script := range scripts {
			if setsDomain.Match(script) && !setsDirectory.Match(script) {
				t.Errorf("%s sets SLUICE_DOMAIN without SLUICE_ACME_DIRECTORY", name)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func runsRelays(name string) bool {
	folder, _, _ := strings.Cut(name, "/")
	return name == "Makefile" || folder == ".ci" || folder == "bench" ||
		withinAny(name, testFolders) || strings.HasPrefix(name, "docs/examples/")
}
