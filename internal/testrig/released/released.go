package released

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// The commits of released versions.
const (
	V100  = "922439a348828f6214ba34997b828f9922d2e58f"
	V110  = "c3186d3d07283d261383a7dcc91c6cfae75c6f0d"
	V120  = "e85986e54466110c62efa74cbbdcaca70e4fea5b"
	V130  = "f2eb02f17f6707692ee291f0d6268741aba6967c"
	V140  = "f261867998d3fcb0c79a613d6ef95aab715464ab"
	V150  = "08bf0a273001195e1622f07a1acf7206761928a9"
	V160  = "ad1ef1070b7ae9c3880c65b81c9a1ceefa3bb2d6"
	V170  = "55e4655463deefd21043c04b6a4b0ce96204ab2b"
	V180  = "ffd05e91b8200e9a3a956ce13f8022818ff11a78"
	V190  = "ff791d677c495e0c0526821873df05f444d0aac2"
	V1100 = "132955ee788e276a0d4c7039b55d856031eb7c3e"
	V1110 = "6f481e58fa218295e6b4656ed04fb01315746e01"
	V1120 = "2361160497f1e5e17beda6eac91ac29e119fbffe"
	V1130 = "03a7febe760445cad7fcbab98e940d08cc9644a8"

	// Previous is the only release that must run beside this version, or after it.
	Previous = V1130
)

// marker is in the names of the tests that "make test" skips.
const marker = "OldRelease"

// buildTimeout bounds the wait for another test's build, which takes minutes with
// an empty build cache.
const buildTimeout = 10 * time.Minute

// Program returns the path of the program of a commit, which may be abbreviated.
// The first call builds it. It skips the test if git or the commit is missing.
func Program(tb testing.TB, commit string) string {
	tb.Helper()
	if flag.Lookup("test.skip").Value.String() == marker {
		tb.Fatalf(`"make test" builds no old release: put %s into this test's name, so that "make test-more" runs it`, marker)
	}
	hash, err := Find(commit)
	if err != nil {
		tb.Skip(err)
	}
	dir := filepath.Join(root(tb), "bench", "out", "released", hash+"-"+runtime.GOOS+"-"+runtime.GOARCH)
	program := filepath.Join(dir, "sluice")

	must(tb, os.MkdirAll(dir, 0o755))
	unlock := lock(tb, dir)
	defer unlock()
	if _, err := os.Stat(program); err == nil {
		return program
	}
	// Build beside the result and rename, so that nobody runs half a file.
	scratch, err := os.MkdirTemp(dir, "build")
	must(tb, err)
	defer os.RemoveAll(scratch)
	built := filepath.Join(scratch, "sluice")
	// With the Makefile's GOFLAGS, unchanged packages are already compiled. The
	// program outlives this run, so it must not take this run's tags.
	build := exec.Command("go", "build", "-pgo=off", "-buildvcs=false", "-tags=", "-ldflags=-s", "-o", built, "./cmd/sluice")
	build.Dir = Tree(tb, hash)
	build.Env = append(build.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	run(tb, build)
	must(tb, os.Rename(built, program))
	return program
}

// lock waits until no other test, of any package, builds in dir. Without it, all
// packages that start together in a new checkout would build the same program.
func lock(tb testing.TB, dir string) (unlock func()) {
	tb.Helper()
	var err error
	poll.Within(buildTimeout, func() bool {
		unlock, err = platform.LockPath(dir, platform.Exclusive, 0)
		return !errors.Is(err, platform.ErrLocked)
	})
	must(tb, err)
	return unlock
}

// Find returns the full hash of a commit. The error says what to do if git or
// the commit is missing.
func Find(commit string) (string, error) {
	hash, err := exec.Command("git", "rev-parse", "--verify", "--quiet", commit+"^{commit}").Output()
	if errors.Is(err, exec.ErrNotFound) {
		return "", errors.New("the commit " + commit + " cannot be read: install git")
	}
	if err != nil {
		return "", errors.New("git does not find the commit " + commit + ": use a clone, and run git fetch --unshallow")
	}
	return strings.TrimSpace(string(hash)), nil
}

// Tree returns a temporary directory with the files of a commit that [Find] has
// found: those under the given paths, or else all.
func Tree(tb testing.TB, commit string, paths ...string) string {
	tb.Helper()
	tree, archive := tb.TempDir(), filepath.Join(tb.TempDir(), "tree.tar")
	args := append([]string{"-C", root(tb), "archive", "-o", archive, commit}, paths...)
	run(tb, exec.Command("git", args...))
	run(tb, exec.Command("tar", "-xf", archive, "-C", tree))
	return tree
}

// root returns the top directory of the repository.
func root(tb testing.TB) string {
	tb.Helper()
	return run(tb, exec.Command("git", "rev-parse", "--show-toplevel"))
}

// run returns the trimmed standard output of a command that must succeed.
func run(tb testing.TB, cmd *exec.Cmd) string {
	tb.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		tb.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
