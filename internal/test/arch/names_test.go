package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"strings"
	"testing"
)

// numberedName matches the name of a test that begins with a rule's number.
var numberedName = regexp.MustCompile(`^(?:Test|Fuzz|Benchmark)_?` + ruleNumber)

// A failure should read as a subject, and a number tells its reader nothing.
func TestNoTestIsNamedAfterARule(t *testing.T) {
	err := walkGoFiles(os.DirFS(root(t)), func(file string, source []byte) error {
		if !strings.HasSuffix(file, "_test.go") {
			return nil
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, decl := range parsed.Decls {
			if test, ok := decl.(*ast.FuncDecl); ok && numberedName.MatchString(test.Name.Name) {
				t.Errorf(`%s: name %s after what it checks, and cite the rule in a comment, as in "// Covers R46."`, file, test.Name)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestNumberedNamesAreRecognised(t *testing.T) {
	for name, want := range map[string]bool{
		"TestR46Message": true, "TestD22aSlowRelay": true, "FuzzW1": true, "Test_S2": true,
		"TestRunEnds": false, "TestUTF8IsChecked": false, "TestBodyIsAnswered503": false,
	} {
		if got := numberedName.MatchString(name); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
