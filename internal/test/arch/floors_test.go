package arch

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// floors has the entries of internal, except testFolders. An entry may import itself
// and the floors below its own.
var floors = map[string]int{
	"relay": 6, "adapter": 6,
	"aep": 5, "aepws": 5, "sync": 5, "firehose": 5, "admin": 5,
	"client": 4, "surface": 3, "auth": 2, "lib": 1,
}

// testFolders hold the suites that span surfaces, and the rigs that all tests share.
var testFolders = []string{"internal/test", "internal/testrig"}

// surfaces are the entries that hold a surface.
var surfaces = []string{"aep", "aepws", "sync", "firehose"}

// surfaceUsers are the only packages outside a surface, its tests and the
// benchmarks that import it, and what they import.
var surfaceUsers = map[string][]string{
	"internal/relay/config":       expand("internal/{aep,aepws,sync,firehose}"),
	"cmd/sluice":                  commands,
	"internal/adapter/ask":        {"internal/aep/aepclient/publish"},
	"internal/adapter/outbox":     {"internal/aep/aepclient/publish"},
	"internal/adapter/adaptercmd": {"internal/aep/aepclient/publish"},
}

// entryOf returns the entry of internal that holds a package, or "".
func entryOf(name string) string {
	if rest, ok := strings.CutPrefix(name, "internal/"); ok {
		return layer(rest)
	}
	return ""
}

// servesTests reports whether a package exists only for tests or benchmarks.
func servesTests(name string) bool {
	return withinAny(name, testFolders) || withinAny(name, []string{"bench", "cmd/sluicebench"}) ||
		strings.Contains(name+"/", "/e2e/") || strings.HasSuffix(name, "/historytest")
}

// checkFloors holds the imports within internal to their direction.
func checkFloors(name, imported string, _ bool) string {
	from, to := entryOf(name), entryOf(imported)
	switch {
	case to == "", to == from, servesTests(name), servesTests(imported):
		return ""
	case from != "" && floors[to] >= floors[from]:
		return fmt.Sprintf("%s imports only the floors below its own", from)
	case slices.Contains(surfaces, to) && !slices.Contains(surfaceUsers[name], imported):
		return "the rest of the program knows a surface only through package surface"
	}
	return ""
}

// checkTestOnly keeps test support out of the program.
func checkTestOnly(name, imported string, _ bool) string {
	if ours(imported) && servesTests(imported) && !servesTests(name) {
		return "only tests and benchmarks import test support"
	}
	return ""
}

// rigsAmongSuites lie in an e2e folder, but are shared by the suites beside them.
var rigsAmongSuites = []string{"internal/sync/e2e/testdevice"}

// checkSuite keeps every suite private: a folder of internal/test or of an e2e folder.
func checkSuite(name, imported string, _ bool) string {
	if !ours(imported) || slices.Contains(rigsAmongSuites, imported) {
		return ""
	}
	for _, folder := range []string{"internal/test/", "/e2e/"} {
		before, rest, found := strings.Cut(imported, folder)
		if found && !within(name, before+folder+layer(rest)) {
			return "nothing outside a suite imports it: move what is shared to internal/testrig"
		}
	}
	return ""
}

func TestInternalHasOnlyItsFloors(t *testing.T) {
	for _, name := range load(t).names() {
		if entry := entryOf(name); entry != "" && !withinAny(name, testFolders) && floors[entry] == 0 {
			t.Errorf("%s is in none of %v", name, slices.Sorted(maps.Keys(floors)))
		}
	}
}

func TestOneFileListsTheSurfaces(t *testing.T) {
	g := load(t)
	for name, file := range map[string]string{"internal/relay/config": "modules.go", "cmd/sluice": "main.go"} {
		for _, imported := range surfaceUsers[name] {
			if got := g[name].importers[imported]; !slices.Equal(got, []string{name + "/" + file}) {
				t.Errorf("%s is imported by %v, want only %s", imported, got, file)
			}
		}
	}
}
