package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// pythonImport matches a relative import. It may be indented, so that imports
// under TYPE_CHECKING and inside functions count too.
var pythonImport = regexp.MustCompile(`(?m)^[ \t]*from \.(\w*) import \(?\s*(\w+)`)

// pythonCycles returns a chain of imports for each module that imports itself
// through others. sources has the text of each module by its name.
func pythonCycles(sources map[string]string) []string {
	g := graph{}
	for name, source := range sources {
		for _, match := range pythonImport.FindAllStringSubmatch(source, -1) {
			imported := match[1]
			if imported == "" { // from . import module
				imported = match[2]
			}
			g.at(name).imports[imported] = name + ".py"
		}
	}
	var cycles []string
	for _, name := range g.names() {
		if chain, found := g.reach(name)[name]; found {
			cycles = append(cycles, chain)
		}
	}
	return cycles
}

func TestPythonClientHasNoImportCycle(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(root(t), "engine/client/python/sluice_client/*.py"))
	if err != nil || len(files) == 0 {
		t.Fatalf("found no Python modules: %v", err)
	}
	sources := map[string]string{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		sources[strings.TrimSuffix(filepath.Base(file), ".py")] = string(source)
	}
	for _, cycle := range pythonCycles(sources) {
		t.Errorf("import cycle: %s", cycle)
	}
}

func TestCheckerFindsPythonCycles(t *testing.T) {
	f := func(source, want string) {
		t.Helper()
		cycles := pythonCycles(map[string]string{"a": "from .b import B\n", "b": source})
		if got := strings.Join(cycles, "; "); got != want {
			t.Errorf("%q: got %q, want %q", source, got, want)
		}
	}
	const both = "a -> b -> a; b -> a -> b"
	f("from .c import C\n", "")
	f("from .a import (\n    A,\n)\n", both)
	f("from . import a\n", both)
	f("if TYPE_CHECKING:\n    from .a import A\n", both)
}
