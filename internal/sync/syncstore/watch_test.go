package syncstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// S52: a device that waits at one relay learns of a push to another.
func TestOverlapNotifies(t *testing.T) {
	var notice atomic.Pointer[Notice]
	s := open(t, func(c *Config) { c.Notify = func(n Notice) { notice.Store(&n) } })
	push(t, reopen(t, s.cfg.Path), alice, 2, 0, ev("1", "s"), ev("2", "s"))
	poll.Until(t, "a notice", func() bool { return notice.Load() != nil })
	if got, want := *notice.Load(), (Notice{Owner: alice.Owner, Head: status(t, s, alice).HeadSeq}); got != want {
		t.Errorf("notice %+v, want %+v", got, want)
	}
	wantErr(t, "ready", s.Ready(), nil)
}

func TestOverlapFindsTheOthersDatabase(t *testing.T) {
	for name, ask := range map[string]func(*Store) error{
		"read": func(l *Store) error { return l.Authorize(alice) },
		"close": func(l *Store) error {
			_, err := wait(func(done func(Closed, error)) { l.CloseOwnerAsync(alice, done) })
			return err
		},
	} {
		l, dir := lazily(t)
		wantErr(t, name+" before", ask(l), ErrUnknownOwner)
		wantErr(t, "mkdir", os.Mkdir(dir, 0o700), nil)
		push(t, reopen(t, l.cfg.Path), alice, 1, 0, ev("1", "s"))
		wantErr(t, name+" after", ask(l), nil)
	}
}

func TestOverlapCreatesTogether(t *testing.T) {
	for range scale(40) {
		cfg := Config{Path: filepath.Join(t.TempDir(), "sync.db"), Synchronous: "OFF", BusyTimeout: time.Minute}
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() {
				s, err := Open(cfg)
				if err == nil {
					err = s.Close()
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		both.Wait()
	}
}

// A store that cannot be written is unready. It recovers without a request,
// because a load balancer sends none meanwhile.
func TestReady(t *testing.T) {
	s := open(t, func(c *Config) { c.BusyTimeout = 50 * time.Millisecond })
	push(t, s, alice, 1, 0, ev("1", "s"))
	f := func(want error, spoil, mend func() error) {
		t.Helper()
		wantErr(t, "spoiling", spoil(), nil)
		_, err := s.PutBlob(alice, "h", make([]byte, 100_000))
		wantErr(t, "upload", err, want)
		poll.Until(t, want.Error(), func() bool { return errors.Is(s.Ready(), want) })
		wantErr(t, "mending", mend(), nil)
		poll.Until(t, "ready again", func() bool { return s.Ready() == nil })
	}
	pages := func(n int) func() error {
		return func() error {
			return <-script(t, s, func(w *writer) error { return w.db.Script(fmt.Sprint("PRAGMA max_page_count = ", n)) })
		}
	}
	f(ErrDiskFull, pages(1), pages(1<<20))
	path := s.cfg.Path
	f(ErrTakenAway, func() error { return os.Rename(path, path+".away") }, func() error { return os.Rename(path+".away", path) })
	other, err := sqldb.Open(sqldb.Source(path, time.Minute))
	wantErr(t, "opening", err, nil)
	defer other.Close()
	f(ErrBusy, other.Begin, func() error { return other.Exec("ROLLBACK") })
	check(t, s)
}

func TestLazyReadyRecovers(t *testing.T) {
	l, dir := lazily(t)
	wantErr(t, "a file in the directory's place", os.WriteFile(dir, nil, 0o600), nil)
	_, err := wait(func(done func(bool, error)) { l.PutBlobAsync(alice, "x", nil, done) })
	if err == nil || l.Ready() == nil {
		t.Fatalf("upload: %v, Ready: %v; want errors", err, l.Ready())
	}
	wantErr(t, "removing", os.Remove(dir), nil)
	poll.Until(t, "ready again", func() bool { return l.Ready() == nil })
}

// A relay that waits for the write lock holds the turnstile, to write or to
// start. Otherwise the slices of the other relay's compaction would starve it.
func TestOverlapTakesTurns(t *testing.T) {
	patient := func(c *Config) { c.BusyTimeout = 2 * time.Minute }
	a := open(t, patient)
	b := reopen(t, a.cfg.Path, patient)
	gate, err := os.Open(a.cfg.Path + "-lock")
	if err != nil {
		t.Fatal(err)
	}
	defer gate.Close()
	held := func() bool {
		err := syscall.Flock(int(gate.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		wantErr(t, "unlock", syscall.Flock(int(gate.Fd()), syscall.LOCK_UN), nil)
		return errors.Is(err, syscall.EWOULDBLOCK)
	}
	f := func(name string, write func() error) {
		t.Helper()
		release := sync.OnceFunc(hold(t, a))
		defer release()
		done := make(chan error, 1)
		go func() { done <- write() }()
		poll.Until(t, name+" holds the turnstile", held)
		release()
		wantErr(t, name, <-done, nil)
		poll.Until(t, name+" releases the turnstile", func() bool { return !held() })
	}
	f("upload", func() error {
		_, err := b.PutBlob(alice, "h", []byte("x"))
		return err
	})
	f("start", func() error {
		s, err := Open(a.cfg)
		if err != nil {
			return err
		}
		return s.Close()
	})
}

// A writer that does not take turns, such as an older relay, stops the start
// only if the database has to be changed first.
func TestOverlapStartsWhileLocked(t *testing.T) {
	f := func(change string, want error) {
		t.Helper()
		a := open(t)
		push(t, a, alice, 1, 0, ev("1", "s"))
		wantErr(t, change, <-script(t, a, func(w *writer) error { return w.db.Script(change) }), nil)
		defer hold(t, a)()
		b, err := Open(Config{Path: a.cfg.Path, BusyTimeout: 20 * time.Millisecond})
		wantErr(t, "start after "+change, err, want)
		if err == nil {
			wantErr(t, "serving", errors.Join(b.Authorize(alice), b.Ready(), b.Close()), nil)
		}
	}
	f("SELECT 1", nil)
	f("DELETE FROM seq_epochs", ErrBusy)
	f("UPDATE relay_meta SET value = value + 1 WHERE key = 'schema_version'", ErrBusy)
}
