package arch

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// serverOrder lists the packages of the aep surface's server. Each imports only earlier ones.
var serverOrder = expand("internal/aep/{usage,summary,entry,hub,derived,store,control,keeper,listing,otlpintake,aepserver}")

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
