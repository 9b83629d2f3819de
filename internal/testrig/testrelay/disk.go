package testrelay

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

// PageBytes is the size of a SQLite page.
const PageBytes = 4096

// FillDisk uses up the free space of a smalldisk.Mount. To free the space again,
// remove the returned file.
func FillDisk(tb testing.TB, dir string) string {
	tb.Helper()
	f, err := os.Create(filepath.Join(dir, "ballast"))
	must(tb, err)
	defer func() { _ = f.Close() }()
	for page := make([]byte, PageBytes); err == nil; {
		_, err = f.Write(page)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		tb.Fatal(err)
	}
	return f.Name()
}

// DatabaseFiles returns the database at path and the files that SQLite keeps
// next to it. It fails the test if there are none.
func DatabaseFiles(tb testing.TB, path string) []string {
	tb.Helper()
	list, err := filepath.Glob(path + "*")
	if err != nil || len(list) == 0 {
		tb.Fatalf("no %s, %v", path, err)
	}
	return list
}

// RemoveDatabase deletes all DatabaseFiles.
func RemoveDatabase(tb testing.TB, path string) {
	tb.Helper()
	for _, name := range DatabaseFiles(tb, path) {
		must(tb, os.Remove(name))
	}
}

// Scramble returns a copy of a database with random bytes after the first page.
func Scramble(file []byte, random *rand.Rand) []byte {
	noise := slices.Clone(file)
	for i := PageBytes; i < len(noise); i++ {
		noise[i] = byte(random.Uint32())
	}
	return noise
}
