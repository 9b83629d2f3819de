package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Example is a fenced block of the manual. A comment on the line before it,
// <!-- example: MODE ARGUMENT -->, says how it is tested:
//
//	run              it must exit with 0 (sh, js as an ES module, or python)
//	background TEXT  it runs until the page ends; the next block waits for TEXT, if given
//	serve TEXT       it starts a relay, which replaces the page's relay; TEXT is needed if that is not "sluice serve"
//	file NAME        it is saved as NAME for later blocks
//	output           the last block, or one in the background, prints each line; ... matches any text
//	test NAME        the Go test NAME runs or generates it
//	skip REASON      it cannot run
//
// <!-- example: copy NAME --> needs no block. It gives later blocks the file
// docs/examples/NAME, to which the page links.
//
// <!-- examples: run NAME=VALUE... --> makes TestManual run a page, with those
// variables, and makes run the default mode. <!-- examples: test NAME --> makes
// that the default instead.
type Example struct {
	Line                    int
	Heading, Language, Text string
	Mode, Argument          string
}

var exampleMark = regexp.MustCompile(`^<!-- example: (\w+) ?(.*?) -->$`)

// Path returns the path of a file under docs, relative to the test's directory.
func Path(t *testing.T, name string) string {
	t.Helper()
	root := "."
	for range 10 { // deeper than any package
		if _, err := os.Stat(filepath.Join(root, "docs")); err == nil {
			return filepath.Join(root, "docs", name)
		}
		root = filepath.Join(root, "..")
	}
	t.Fatal("no directory above the test's has the folder docs")
	return ""
}

// Page returns the text of a file under docs.
func Page(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(Path(t, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Examples returns the fenced blocks of a page, and its copy marks.
func Examples(page string) (all []Example) {
	var open *Example
	var heading, indent string
	var previous []string // the mark on the line before, if any
	for i, line := range strings.Split(page, "\n") {
		trimmed := strings.TrimSpace(line)
		mark := exampleMark.FindStringSubmatch(trimmed)
		switch {
		case open != nil && trimmed == "```":
			all, open = append(all, *open), nil
		case open != nil:
			open.Text += strings.TrimPrefix(line, indent) + "\n"
		case mark != nil && mark[1] == "copy":
			all = append(all, Example{Line: i + 1, Heading: heading, Mode: mark[1], Argument: mark[2]})
		case strings.HasPrefix(trimmed, "```"):
			open = &Example{Line: i + 1, Heading: heading}
			indent, open.Language, _ = strings.Cut(line, "```")
			if previous != nil && previous[1] != "copy" {
				open.Mode, open.Argument = previous[1], previous[2]
			}
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimLeft(line, "# ")
		}
		previous = mark
	}
	return all
}

// ExampleUnder returns the first block of a language under a heading of a page.
func ExampleUnder(t *testing.T, page, heading, language string) Example {
	t.Helper()
	for _, e := range Examples(Page(t, page)) {
		if e.Heading == heading && e.Language == language {
			return e
		}
	}
	t.Fatalf("%s has no %s block under %q", page, language, heading)
	return Example{}
}
