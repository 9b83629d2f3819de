package arch

import (
	"bytes"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// serverOrder lists the packages of the aep surface's server. Each imports only earlier ones.
var serverOrder = expand("internal/aep/{usage,summary,entry,hub,store,control,listing,otlpintake,aepserver}")

// The most that one package under internal/aep, and one of its types, may have.
const (
	maxPackageLines = 4000
	maxTypeMethods  = 80
)

func checkServerOrder(name, imported string, _ bool) string {
	if from := slices.Index(serverOrder, name); from >= 0 && slices.Index(serverOrder, imported) > from {
		return "a package of the aep server imports only those before it in ARCHITECTURE.md"
	}
	return ""
}

func TestServerOrderIsEnforcedAndDocumented(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root(t), "ARCHITECTURE.md"))
	if err != nil {
		t.Fatal(err)
	}
	rest := string(text)
	for i, name := range serverOrder {
		var found bool
		if _, rest, found = strings.Cut(rest, "\n| `"+path.Base(name)+"` |"); !found {
			t.Fatalf("ARCHITECTURE.md lacks %s in its place", name)
		}
		if i > 0 && (checkServerOrder(serverOrder[i-1], name, false) == "" || checkServerOrder(name, serverOrder[i-1], false) != "") {
			t.Errorf("the order of %s and %s is not enforced", serverOrder[i-1], name)
		}
	}
}

func TestPackagesOfTheMainSurfaceStaySmall(t *testing.T) {
	method := regexp.MustCompile(`(?m)^func \((?:\w+ )?\*?(\w+)`)
	for _, name := range load(t).names() {
		if !within(name, "internal/aep") {
			continue
		}
		files, _ := filepath.Glob(filepath.Join(root(t), name, "*.go"))
		lines, methods := 0, map[string]int{}
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			lines += bytes.Count(text, []byte("\n"))
			for _, match := range method.FindAllSubmatch(text, -1) {
				methods[string(match[1])]++
			}
		}
		if lines > maxPackageLines {
			t.Errorf("%s has %d lines, want at most %d: split it", name, lines, maxPackageLines)
		}
		for typ, n := range methods {
			if n > maxTypeMethods {
				t.Errorf("%s.%s has %d methods, want at most %d", name, typ, n, maxTypeMethods)
			}
		}
	}
}
