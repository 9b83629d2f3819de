package aepwsstore

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// A failure lasts until a write as large as the failed one would succeed, and
// then clears without an append.
func TestFailureClearsByItself(t *testing.T) {
	l := fresh(t, pollOften)
	add(t, l, ev("first"))
	limitPages := func(n string) {
		t.Helper()
		wantErr(t, "limit", <-script(t, l, func(w *writer) error {
			return w.db.Writer.Script("PRAGMA max_page_count = " + n)
		}), nil)
	}
	limitPages("40")
	_, err := try(l, sized("large", 256<<10))
	wantErr(t, "append", err, ErrDiskFull)
	first := l.failed.Load()
	poll.Until(t, "a test write", func() bool { return l.failed.Load() != first })
	_, err = try(l, ev("first")) // a duplicate writes nothing
	wantErr(t, "duplicate", err, nil)
	wantErr(t, "while full", l.Failure(), ErrDiskFull)
	limitPages("100000")
	poll.Until(t, "recovery", func() bool { return l.Failure() == nil })
	wantSeqs(t, "after", l, 1, 1)
}

// An unusable directory is no failure until something is to be stored.
func TestUnusableDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	wantErr(t, "obstacle", os.WriteFile(dir, nil, 0o600), nil)
	l := reopen(t, filepath.Join(dir, "aepws.db"), pollOften)
	wantErr(t, "refresh", l.Refresh(), nil)
	wantErr(t, "unused", l.Failure(), nil)
	if _, err := try(l, ev("a")); err == nil || l.Failure() == nil {
		t.Fatalf("append: %v, failure: %v", err, l.Failure())
	}
	wantErr(t, "remove", os.Remove(dir), nil)
	poll.Until(t, "recovery", func() bool { return l.Failure() == nil })
}
