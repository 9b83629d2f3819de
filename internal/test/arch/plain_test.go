package arch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"
)

// What the check of plain Go says about a line that does too much.
const (
	stepInHeader    = "this step hides before a condition: give it a line of its own"
	mixedOperators  = "&& inside || needs parentheses or a name"
	manyAssignments = "three or more assignments in one statement: give each a line"
)

func TestCodeIsPlain(t *testing.T) {
	t.Parallel()
	checked := 0
	err := walkGoFiles(os.DirFS(root(t)), func(file string, source []byte) error {
		if !mustBePlain(file) {
			return nil
		}
		checked++
		complaints, err := checkPlain(file, source)
		for _, complaint := range complaints {
			t.Error(complaint)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if checked == 0 {
		t.Fatal("no file was checked")
	}
}

// mustBePlain reports whether a Go file is neither a test nor test support.
func mustBePlain(file string) bool {
	return !strings.HasSuffix(file, "_test.go") && !withinAny(file, testFolders)
}

// checkPlain returns a complaint, with its file and line, for each place where
// a Go file packs several steps into one.
func checkPlain(file string, source []byte) ([]string, error) {
	positions := token.NewFileSet()
	parsed, err := parser.ParseFile(positions, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var complaints []string
	for node := range ast.Preorder(parsed) {
		if fault := faultOf(node); fault != "" {
			line := positions.Position(node.Pos()).Line
			complaints = append(complaints, fmt.Sprintf("%s:%d: %s", file, line, fault))
		}
	}
	return complaints, nil
}

// faultOf returns what is wrong with a node itself, not with its children, or "".
func faultOf(node ast.Node) string {
	switch n := node.(type) {
	case *ast.IfStmt:
		if isSeparateStep(n.Init, n.Cond) {
			return stepInHeader
		}
	case *ast.SwitchStmt:
		if isSeparateStep(n.Init, switchTests(n)...) {
			return stepInHeader
		}
	case *ast.TypeSwitchStmt:
		if isSeparateStep(n.Init, n.Assign) {
			return stepInHeader
		}
	case *ast.BinaryExpr:
		if n.Op == token.LOR && (isBareAnd(n.X) || isBareAnd(n.Y)) {
			return mixedOperators
		}
	case *ast.AssignStmt:
		// The results of one call are one value on the right.
		if len(n.Rhs) >= 3 {
			return manyAssignments
		}
	case *ast.ValueSpec:
		if len(n.Values) >= 3 {
			return manyAssignments
		}
	}
	return ""
}

// isSeparateStep reports whether the statement before the semicolon of an if or
// a switch is there for its side effect. A declaration is not, and neither is
// an assignment whose result is tested, as in "if err = f(); err != nil".
func isSeparateStep(init ast.Stmt, tests ...ast.Node) bool {
	if init == nil {
		return false
	}
	assignment, ok := init.(*ast.AssignStmt)
	if !ok {
		return true // x++, x--, a call, a send or a receive
	}
	switch assignment.Tok {
	case token.DEFINE:
		return false
	case token.ASSIGN:
		return !slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool { return mentions(tests, target) })
	}
	return true // x += n and the like
}

// switchTests returns the expressions that choose the arm of a switch.
func switchTests(s *ast.SwitchStmt) []ast.Node {
	var tests []ast.Node
	if s.Tag != nil {
		tests = append(tests, s.Tag)
	}
	for _, arm := range s.Body.List {
		for _, test := range arm.(*ast.CaseClause).List {
			tests = append(tests, test)
		}
	}
	return tests
}

// mentions reports whether one of trees has an expression that is spelled as target is.
func mentions(trees []ast.Node, target ast.Expr) bool {
	spelling := types.ExprString(target)
	for _, tree := range trees {
		for node := range ast.Preorder(tree) {
			if e, ok := node.(ast.Expr); ok && types.ExprString(e) == spelling {
				return true
			}
		}
	}
	return false
}

// isBareAnd reports whether e is "a && b" without parentheses around it.
func isBareAnd(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

func TestPlainCheckerRefusesDenseCode(t *testing.T) {
	for _, c := range []struct{ code, want string }{
		{"if n++; n > max {}", stepInHeader},
		{"if n--; n == 0 {}", stepInHeader},
		{"if n += len(b); n > max {}", stepInHeader},
		{"if flags &^= done; flags == 0 {}", stepInHeader},
		{"if flush(); failed {}", stepInHeader},
		{"if c <- v; full {}", stepInHeader},
		{"if <-done; failed {}", stepInHeader},
		{"if f.restarted = true; !r.hasCursor() {}", stepInHeader},
		{"if f.a = 1; f.b > 0 {}", stepInHeader},
		{"if a {} else if n++; b {}", stepInHeader},
		{"switch n++; n {}", stepInHeader},
		{"switch n = 1; { case m > 0: use(n) }", stepInHeader},
		{"switch flush(); v.(type) {}", stepInHeader},
		{"_ = func() { if n++; n > max {} }", stepInHeader},
		{"if err := f(); err != nil {}", ""},
		{"if v, err = f(); err != nil {}", ""},
		{"if s.conn = dial(); s.conn == nil {}", ""},
		{"switch n = f(); { case n > 0: }", ""},
		{"switch n = f(); n {}", ""},
		{"switch v = f(); v.(type) {}", ""},
		{"for i := 0; i < n; i++ {}", ""},

		{"_ = a && b || c", mixedOperators},
		{"_ = a || b && c", mixedOperators},
		{"_ = a || b && c || d", mixedOperators},
		{"_ = a && (b || c && d)", mixedOperators},
		{"switch { case f(a || b && c): }", mixedOperators},
		{"_ = (a && b) || c", ""},
		{"_ = a && (b || c)", ""},
		{"_ = a || !(b && c)", ""},
		{"_ = a || b || c", ""},

		{"a, b, c = 1, 2, 3", manyAssignments},
		{"a, b, c, d := 1, 2, 3, 4", manyAssignments},
		{"var a, b, c = 1, 2, 3", manyAssignments},
		{"const a, b, c = 1, 2, 3", manyAssignments},
		{"for a, b, c := 1, 2, 3; ; {}", manyAssignments},
		{"a, b = b, a", ""},
		{"a, b, c := f()", ""},
		{"var a, b, c = f()", ""},
		{"var a, b, c int", ""},
	} {
		got, err := checkPlain("p.go", []byte("package p\nfunc _() {\n"+c.code+"\n}"))
		if err != nil {
			t.Fatalf("%s: %v", c.code, err)
		}
		var want []string
		if c.want != "" {
			want = []string{"p.go:3: " + c.want}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", c.code, got, want)
		}
	}
}

func TestPlainCheckerLeavesOutOnlyTests(t *testing.T) {
	for file, want := range map[string]bool{
		"cmd/sluice/main.go":            true,
		"engine/fanout/doc.go":          true,
		"bench/doc.go":                  true,
		"internal/testament/a.go":       true,
		"engine/fanout/drain_test.go":   false,
		"internal/testrig/slow/slow.go": false,
	} {
		if got := mustBePlain(file); got != want {
			t.Errorf("mustBePlain(%q) = %v, want %v", file, got, want)
		}
	}
}
