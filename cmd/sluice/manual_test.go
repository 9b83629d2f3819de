package main

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
)

const repository = "../.."

var pageMark = regexp.MustCompile(`<!-- examples: (\w+) ?(.*?) -->`)

// TestManual runs the examples of each page in order, in an empty directory and
// against a new relay.
func TestManual(t *testing.T) {
	t.Parallel()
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

func TestOnlyOneOfThePlatformsFleetsReadsTheEvent(t *testing.T) {
	t.Parallel()
	r := manual.NewRunner(t)
	r.RunAll(manual.Examples(manual.Page(t, "platform.md")))
	acme, globex, _ := strings.Cut(r.Read(r.Last), ": replay-complete")
	if !strings.Contains(acme, `data: {"aep":"0.1","id":"demo-0",`) {
		t.Errorf("the publisher's fleet lacks the event:\n%s", acme)
	}
	if strings.Contains(globex, "data:") || !strings.Contains(globex, ": replay-complete") {
		t.Errorf("the other fleet did not get an empty replay:\n%s", globex)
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
