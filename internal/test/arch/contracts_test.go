package arch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// ruleNumber matches the number of a rule on a page under docs/protocols.
const ruleNumber = `[RWBFSD][0-9]+[a-z]?`

var (
	ruleDefinition = regexp.MustCompile(`(?m)^[-|] \*\*(` + ruleNumber + `)\*\*`)
	ruleInText     = regexp.MustCompile(`\b` + ruleNumber + `\b`)
	testName       = regexp.MustCompile(`^(?:Test|Fuzz)`)
)

// citations lists the places that cite one rule.
type citations struct {
	code  []string // file:line of a comment outside the test files
	tests []string // file:line and name of a test
}

// ruleIndex holds the rules of all contracts and their citations.
type ruleIndex struct {
	numbers []string // in the order of the pages
	cited   map[string]*citations
}

// indexRules reads the contracts and all Go files of a tree.
func indexRules(tree fs.FS) (*ruleIndex, error) {
	index := &ruleIndex{cited: map[string]*citations{}}
	pages, err := fs.Glob(tree, "docs/protocols/*.md")
	if err != nil {
		return nil, err
	}
	for _, page := range pages {
		text, err := fs.ReadFile(tree, page)
		if err != nil {
			return nil, err
		}
		for _, m := range ruleDefinition.FindAllStringSubmatch(string(text), -1) {
			if index.cited[m[1]] != nil {
				return nil, fmt.Errorf("%s: %s is defined twice", page, m[1])
			}
			index.numbers = append(index.numbers, m[1])
			index.cited[m[1]] = &citations{}
		}
	}
	return index, walkGoFiles(tree, index.addFile)
}

// addFile records the citations in one Go file. A test cites a rule in its doc
// comment or in its body. The rest of a test file does not count, because it
// could outlive the test.
func (x *ruleIndex) addFile(file string, source []byte) error {
	if within(file, "internal/test/arch") {
		return nil // the numbers here are examples
	}
	files := token.NewFileSet()
	parsed, err := parser.ParseFile(files, file, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	place := func(n ast.Node) string { return fmt.Sprintf("%s:%d", file, files.Position(n.Pos()).Line) }
	if !strings.HasSuffix(file, "_test.go") {
		for _, comment := range parsed.Comments {
			for c := range x.rulesIn(comment.Text()) {
				c.code = append(c.code, place(comment))
			}
		}
		return nil
	}
	for _, decl := range parsed.Decls {
		test, ok := decl.(*ast.FuncDecl)
		if !ok || !testName.MatchString(test.Name.Name) {
			continue
		}
		body := source[test.Pos()-parsed.FileStart : test.End()-parsed.FileStart]
		for c := range x.rulesIn(test.Doc.Text() + string(body)) {
			c.tests = append(c.tests, place(test)+" "+test.Name.Name)
		}
	}
	return nil
}

// rulesIn returns the set of rules that a text cites. A range such as "R100 to
// R114" cites only its two ends.
func (x *ruleIndex) rulesIn(text string) map[*citations]bool {
	found := map[*citations]bool{}
	for _, number := range ruleInText.FindAllString(text, -1) {
		if c := x.cited[number]; c != nil {
			found[c] = true
		}
	}
	return found
}

// With -v, as in "make rules", this test also prints every citation.
func TestEveryRuleHasATest(t *testing.T) {
	index, err := indexRules(os.DirFS(root(t)))
	if err != nil {
		t.Fatal(err)
	}
	if len(index.numbers) < 400 {
		t.Fatalf("read only %d rules", len(index.numbers))
	}
	var untested []string
	for _, number := range index.numbers {
		c := index.cited[number]
		if len(c.tests) == 0 {
			untested = append(untested, number)
		}
		if testing.Verbose() {
			for _, place := range c.code {
				fmt.Printf("%-5s code %s\n", number, place)
			}
			for _, place := range c.tests {
				fmt.Printf("%-5s test %s\n", number, place)
			}
		}
	}
	if len(untested) > 0 {
		t.Errorf("no test cites %v: put each number in the comment of the test that checks it", untested)
	}
}

func TestIndexRules(t *testing.T) {
	tree := fstest.MapFS{
		"docs/protocols/a.md": {Data: []byte("- **R1** See R9.\n- **R1a** x\n| **R12** | x |\n- **S2** x\n- **F3** x\n")},
		"a/a.go":              {Data: []byte("package a\n\n// R1, R1 again, R9 and CORE-2.\nvar S2 int\n")},
		"a/a_test.go": {Data: []byte(`package a // R1
func helper() {} // R1
// Covers R1a and R12.
func TestComment() {}
// S2, but not XR1.
func FuzzUTF3() {}
func TestBody() { run("F3") }
`)},
	}
	index, err := indexRules(tree)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, number := range index.numbers {
		got = append(got, fmt.Sprint(number, *index.cited[number]))
	}
	want := []string{
		"R1{[a/a.go:3] []}",
		"R1a{[] [a/a_test.go:4 TestComment]}",
		"R12{[] [a/a_test.go:4 TestComment]}",
		"S2{[] [a/a_test.go:6 FuzzUTF3]}",
		"F3{[] [a/a_test.go:7 TestBody]}",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	tree["docs/protocols/b.md"] = &fstest.MapFile{Data: []byte("- **S2** y\n")}
	if _, err := indexRules(tree); err == nil {
		t.Error("a rule that is defined twice was accepted")
	}
}

// ruleLikeInvariant matches a comment line that defines an invariant as one
// letter and a number. Any letter counts, since a new contract may take it.
var ruleLikeInvariant = regexp.MustCompile(`(?m)^//(?:\s+- |\t|\n// )([A-Z][0-9]+[a-z]?)(?: \(.*\))?:`)

// A test that cited such an invariant would pass for a test of the rule.
func TestInvariantsAreNotNumberedLikeRules(t *testing.T) {
	err := walkGoFiles(os.DirFS(root(t)), func(file string, source []byte) error {
		if path.Base(file) == "doc.go" {
			for _, m := range ruleLikeInvariant.FindAllSubmatch(source, -1) {
				t.Errorf("%s: invariant %s looks like a protocol rule: name it after its package, as in FANOUT-3", file, m[1])
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestRuleLikeInvariant(t *testing.T) {
	for comment, want := range map[string]bool{
		"//   - S1: positions are dense.":       true,
		"//   - L12a (order): nothing blocks.":  true,
		"//\n// D1: the sums agree.":            true,
		"//   - STREAM-1: they are dense (S1).": false,
		"//   - B31 also applies here: always.": false,
		"// It implements\n// R175: the bound.": false,
	} {
		if got := ruleLikeInvariant.MatchString(comment); got != want {
			t.Errorf("%q: got %v, want %v", comment, got, want)
		}
	}
}
