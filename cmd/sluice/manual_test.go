package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const repository = "../.."

// example is a fenced block of the manual. A comment on the line before it,
// <!-- example: MODE ARGUMENT -->, says how it is tested:
//
//	run              it must exit with 0 (sh, js as an ES module, or python)
//	background TEXT  it runs until the page ends; the next block waits for TEXT, if given
//	serve            it starts a relay, which replaces the page's relay
//	file NAME        it is saved as NAME for later blocks
//	output           the last block, or one in the background, prints each line; ... matches any text
//	test NAME        the Go test NAME runs or generates it
//	skip REASON      it cannot run
//
// <!-- examples: run NAME=VALUE... --> makes [TestManual] run a page, with those
// variables, and makes run the default mode. <!-- examples: test NAME --> makes
// that the default instead.
type example struct {
	line                    int
	heading, language, text string
	mode, argument          string
}

var (
	pageMark    = regexp.MustCompile(`<!-- examples: (\w+) ?(.*?) -->`)
	exampleMark = regexp.MustCompile(`^<!-- example: (\w+) ?(.*?) -->$`)
)

// TestManual runs the examples of each page in order, in an empty directory and
// against a new relay.
func TestManual(t *testing.T) {
	for _, name := range manualPages(t) {
		page := manualPage(t, name)
		if mark := pageMark.FindStringSubmatch(page); mark != nil && mark[1] == "run" {
			t.Run(strings.TrimPrefix(name, "../"), func(t *testing.T) {
				r := newExampleRunner(t, strings.Fields(mark[2])...)
				r.serve("sluice serve")
				r.runAll(examplesOf(page))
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

// manualPage returns the text of a file under docs.
func manualPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, "docs", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// examplesOf returns the fenced blocks of a page.
func examplesOf(page string) (all []example) {
	var open *example
	var heading, indent, previous string
	for i, line := range strings.Split(page, "\n") {
		trimmed := strings.TrimSpace(line)
		switch {
		case open != nil && trimmed == "```":
			all, open = append(all, *open), nil
		case open != nil:
			open.text += strings.TrimPrefix(line, indent) + "\n"
		case strings.HasPrefix(trimmed, "```"):
			open = &example{line: i + 1, heading: heading}
			indent, open.language, _ = strings.Cut(line, "```")
			if mark := exampleMark.FindStringSubmatch(previous); mark != nil {
				open.mode, open.argument = mark[1], mark[2]
			}
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimLeft(line, "# ")
		}
		previous = trimmed
	}
	return all
}

// exampleUnder returns the first block of a language under a heading of a page.
func exampleUnder(t *testing.T, page, heading, language string) example {
	t.Helper()
	for _, e := range examplesOf(manualPage(t, page)) {
		if e.heading == heading && e.language == language {
			return e
		}
	}
	t.Fatalf("%s has no %s block under %q", page, language, heading)
	return example{}
}

// A page shows a program of docs/examples, where the linters check it, exactly as
// it is there. With -update, the test copies the programs into the pages.
func TestManualShowsCurrentPrograms(t *testing.T) {
	for _, name := range manualPages(t) {
		page := manualPage(t, name)
		for _, e := range examplesOf(page) {
			program, err := os.ReadFile(filepath.Join(repository, "docs/examples", e.argument))
			if e.mode != "file" || err != nil || string(program) == e.text {
				continue
			}
			page = strings.Replace(page, e.text, string(program), 1)
			if !*update {
				t.Errorf("%s:%d differs from docs/examples/%s: run this test with -update", name, e.line, e.argument)
			} else if err := os.WriteFile(filepath.Join(repository, "docs", name), []byte(page), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
}
