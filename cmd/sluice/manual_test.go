package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/manual"
)

const repository = "../.."

var pageMark = regexp.MustCompile(`<!-- examples: (\w+) ?(.*?) -->`)

// TestManual runs the examples of each page in order, in an empty directory and
// against a new relay.
func TestManual(t *testing.T) {
	for _, name := range manualPages(t) {
		page := manual.Page(t, name)
		if mark := pageMark.FindStringSubmatch(page); mark != nil && mark[1] == "run" {
			t.Run(strings.TrimPrefix(name, "../"), func(t *testing.T) {
				r := manual.NewRunner(t, strings.Fields(mark[2])...)
				r.Serve("sluice serve")
				r.RunAll(manual.Examples(page))
			})
		}
	}
}

// manualPages returns the names of the README and all pages, relative to docs.
func manualPages(t *testing.T) []string {
	names := []string{"../README.md"}
	err := fs.WalkDir(os.DirFS(repository+"/docs"), ".", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".md") {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// A page shows a program of docs/examples, where the linters check it, exactly as
// it is there. With -update, the test copies the programs into the pages.
func TestManualShowsCurrentPrograms(t *testing.T) {
	for _, name := range manualPages(t) {
		page := manual.Page(t, name)
		for _, e := range manual.Examples(page) {
			program, err := os.ReadFile(filepath.Join(repository, "docs/examples", e.Argument))
			if e.Mode != "file" || err != nil || string(program) == e.Text {
				continue
			}
			page = strings.Replace(page, e.Text, string(program), 1)
			if !*update {
				t.Errorf("%s:%d differs from docs/examples/%s: run this test with -update", name, e.Line, e.Argument)
			} else if err := os.WriteFile(filepath.Join(repository, "docs", name), []byte(page), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
}
