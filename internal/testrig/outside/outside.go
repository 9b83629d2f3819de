package outside

import (
	_ "embed"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// cacheVariable is set by "make test" to the missing sets. Go's test cache
// ignores files outside the module, but not a variable that a test has read. So
// the test runs again when a set comes or goes.
const cacheVariable = "SLUICE_OUTSIDE_MISSING"

//go:embed sets.txt
var sets string

// dir is found before any test can change the working directory.
var dir = besideCheckout()

// besideCheckout returns where the data belongs, or "" outside a checkout.
func besideCheckout() string {
	at, err := os.Getwd()
	if err == nil {
		at, err = filepath.EvalSymlinks(at) // as make does
	}
	if err != nil {
		return ""
	}
	for ; at != filepath.Dir(at); at = filepath.Dir(at) {
		if _, err := os.Stat(filepath.Join(at, "go.mod")); err == nil {
			return filepath.Join(at, "..", "shared")
		}
	}
	return ""
}

// Find returns the path of a name such as "aep/schemas/aep-event.schema.json",
// and whether its set is there. It is for a test that can go on without it.
// It panics if sets.txt has no set for the name.
func Find(name string) (path string, found bool) {
	_ = os.Getenv(cacheVariable)
	for set := range strings.FieldsSeq(sets) {
		if name != set && !strings.HasPrefix(name, set+"/") {
			continue
		}
		_, err := os.Stat(filepath.Join(dir, set))
		if dir == "" || errors.Is(err, fs.ErrNotExist) {
			return "", false
		}
		return filepath.Join(dir, name), true
	}
	panic("add " + name + " to internal/testrig/outside/sets.txt")
}

// Path returns the path of a name, or skips the test if its set is missing.
func Path(tb testing.TB, name string) string {
	tb.Helper()
	path, found := Find(name)
	if !found {
		tb.Skipf("outside data is missing: ../shared/%s", name)
	}
	return path
}

// Read returns a file's content, or skips the test if its set is missing.
func Read(tb testing.TB, name string) []byte {
	tb.Helper()
	content, err := os.ReadFile(Path(tb, name))
	if err != nil {
		tb.Fatal(err)
	}
	return content
}
