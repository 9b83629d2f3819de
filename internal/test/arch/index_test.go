package arch

import (
	"cmp"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"unicode"
)

var update = flag.Bool("update", false, "rewrite the table in "+indexPage)

const (
	indexPage   = "docs/protocols/README.md"
	updateIndex = "make generate"
	indexNote   = "<!-- The rest is generated: " + updateIndex + " -->\n"
)

// placedRule is a rule and the page that defines it.
type placedRule struct {
	name   string // such as R272a
	letter byte
	number int
	page   string
}

// contractsTable returns a row for each contract, with its title and its rules.
func contractsTable(tree fs.FS) (string, error) {
	pages, err := fs.Glob(tree, "docs/protocols/*.md")
	if err != nil {
		return "", err
	}
	pages = slices.DeleteFunc(pages, func(page string) bool { return page == indexPage })
	slices.SortFunc(pages, func(a, b string) int { // aep.md before aep-http.md
		return cmp.Compare(strings.TrimSuffix(a, ".md"), strings.TrimSuffix(b, ".md"))
	})
	titles := map[string]string{}
	var defined []placedRule
	for _, page := range pages {
		text, err := fs.ReadFile(tree, page)
		if err != nil {
			return "", err
		}
		heading, _, _ := strings.Cut(string(text), "\n")
		title, ok := strings.CutPrefix(strings.TrimSpace(heading), "# ")
		if !ok {
			return "", fmt.Errorf("%s does not start with a title", page)
		}
		titles[page] = strings.TrimSuffix(title, ": the contract")
		for _, m := range ruleDefinition.FindAllStringSubmatch(string(text), -1) {
			number, err := strconv.Atoi(strings.TrimRightFunc(m[1][1:], unicode.IsLower))
			if err != nil {
				return "", fmt.Errorf("%s: %w", page, err)
			}
			defined = append(defined, placedRule{name: m[1], letter: m[1][0], number: number, page: page})
		}
	}
	ranges := rangesByPage(defined)
	var table strings.Builder
	table.WriteString("| Page | Subject | Rules |\n|---|---|---|\n")
	for _, page := range pages {
		list := cmp.Or(strings.Join(ranges[page], ", "), "none")
		fmt.Fprintf(&table, "| [%[1]s](%[1]s) | %s | %s |\n", path.Base(page), titles[page], list)
	}
	return table.String(), nil
}

// rangesByPage sorts the rules and returns each page's ranges. A range spans
// unused numbers, but never a rule of another page.
func rangesByPage(defined []placedRule) map[string][]string {
	slices.SortFunc(defined, func(a, b placedRule) int {
		return cmp.Or(cmp.Compare(a.letter, b.letter), cmp.Compare(a.number, b.number), cmp.Compare(a.name, b.name))
	})
	ranges := map[string][]string{}
	for len(defined) > 0 {
		first := defined[0]
		n := 1
		for n < len(defined) && defined[n].page == first.page && defined[n].letter == first.letter {
			n++
		}
		text := first.name
		if n > 1 {
			text += "–" + defined[n-1].name
		}
		ranges[first.page] = append(ranges[first.page], text)
		defined = defined[n:]
	}
	return ranges
}

func TestIndexOfContracts(t *testing.T) {
	dir := root(t)
	table, err := contractsTable(os.DirFS(dir))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, indexPage)
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	introduction, _, found := strings.Cut(string(page), indexNote)
	if !found {
		t.Fatalf("%s lacks the line %q", indexPage, indexNote)
	}
	want := introduction + indexNote + "\n" + table
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Errorf("%s is out of date: run %q", indexPage, updateIndex)
	}
}

func TestContractsTable(t *testing.T) {
	tree := fstest.MapFS{
		indexPage:               {Data: []byte("# Index\n")},
		"docs/protocols/a.md":   {Data: []byte("# A: the contract\n- **R10** See R99.\n- **R2** x\n- **R12** x\n| **W1** | x |\n")},
		"docs/protocols/a-b.md": {Data: []byte("# B\n- **R11** x\n- **R10a** x\n")},
		"docs/protocols/c.md":   {Data: []byte("# C\n")},
	}
	const want = `| Page | Subject | Rules |
|---|---|---|
| [a.md](a.md) | A | R2–R10, R12, W1 |
| [a-b.md](a-b.md) | B | R10a–R11 |
| [c.md](c.md) | C | none |
`
	if got, err := contractsTable(tree); got != want || err != nil {
		t.Errorf("got %v and\n%s\nwant\n%s", err, got, want)
	}
	tree["docs/protocols/d.md"] = &fstest.MapFile{Data: []byte("- **S1** x\n")}
	if _, err := contractsTable(tree); err == nil {
		t.Error("a page without a title was accepted")
	}
}
