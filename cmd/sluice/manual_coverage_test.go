package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
)

// Every fenced block of the manual is run, names its test, or says why it cannot
// run. See [manual.Example] for the marks.
func TestManualCoversEveryExample(t *testing.T) {
	tests := declaredTests(t)
	for _, name := range manualPages(t) {
		page := manual.Page(t, name)
		for _, e := range manual.Examples(page) {
			if !isCovered(page, e, tests) {
				t.Errorf("docs/%s:%d: no test covers this block (mode %q, argument %q): see internal/testrig/manual", name, e.Line, e.Mode, e.Argument)
			}
		}
	}
}

func TestManualCoverageRules(t *testing.T) {
	f := func(pageMode, mode, language string, want bool) {
		t.Helper()
		page := "<!-- examples: " + pageMode + " -->\n  <!-- example: " + mode + " -->\n  ```" + language + "\n  x\n  ```\n"
		if got := isCovered(page, manual.Examples(page)[0], map[string]bool{"TestA": true}); got != want {
			t.Errorf("covered = %v:\n%s", got, page)
		}
	}
	f("run", "", "sh", true)
	f("run", "", "yaml", false)
	f("run", "output", "text", true)
	f("run", "copy page.js", "sh", true)
	f("", "copy page.js", "sh", false)
	f("run", "typo", "sh", false)
	f("", "", "sh", false)
	f("", "output", "text", false)
	f("", "skip needs root", "sh", true)
	f("", "skip", "sh", false)
	f("", "test TestA", "sh", true)
	f("run", "test TestGone", "sh", false)
	f("test TestA", "", "text", true)
	f("test TestGone", "", "text", false)
}

func isCovered(page string, e manual.Example, tests map[string]bool) bool {
	mark := pageMark.FindStringSubmatch(page)
	runs := mark != nil && mark[1] == "run"
	tested := mark != nil && mark[1] == "test" && tests[mark[2]]
	switch e.Mode {
	case "skip":
		return e.Argument != ""
	case "test":
		return tests[e.Argument]
	case "file", "copy", "output":
		return tested || runs
	case "", "run", "serve", "background":
		return tested || runs && manual.Interpreters[e.Language] != nil
	}
	return false
}

// declaredTests returns the names of the repository's Go tests.
func declaredTests(t *testing.T) map[string]bool {
	declaration := regexp.MustCompile(`\nfunc (Test\w+)\(`)
	tests := map[string]bool{}
	err := filepath.WalkDir(repository, func(file string, _ fs.DirEntry, _ error) error {
		if !strings.HasSuffix(file, "_test.go") {
			return nil
		}
		text, err := os.ReadFile(file)
		for _, match := range declaration.FindAllSubmatch(text, -1) {
			tests[string(match[1])] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return tests
}
