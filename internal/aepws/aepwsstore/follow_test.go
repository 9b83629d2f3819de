package aepwsstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// callbacks records what a log passes on.
type callbacks struct {
	mu    sync.Mutex
	calls []string
}

func (c *callbacks) note(a ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, fmt.Sprint(a...))
}

func (c *callbacks) install(cfg *Config) {
	cfg.Committed = func(batch []Stored) {
		for _, s := range batch {
			c.note(s.ID, ":", s.Seq)
		}
	}
	cfg.Skipped = func(last int64) { c.note("skipped ", last) }
	cfg.ForeignDeadLetter = func(d DeadLetter) { c.note("dead ", d.ID) }
}

func (c *callbacks) got() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.calls)
}

func (c *callbacks) want(t *testing.T, want ...string) {
	t.Helper()
	if got := c.got(); !slices.Equal(got, want) {
		t.Errorf("callbacks %q, want %q", got, want)
	}
}

func pollOften(c *Config) { c.PollInterval = time.Millisecond }
func patient(c *Config)   { c.BusyTimeout = patience }

// AEPWSSTORE-3: another relay's rows are passed on before a commit, each of them once.
func TestForeignRowsPrecedeACommit(t *testing.T) {
	var calls callbacks
	a := fresh(t, patient)
	b := reopen(t, a.cfg.Path, calls.install, patient)
	add(t, a, ev("a"))
	wantErr(t, "dead letter", bury(a, dead("x")), nil)
	add(t, b, ev("b"))
	wantErr(t, "dead letter", bury(b, dead("own")), nil)
	add(t, a, ev("c"))
	if r, err := try(b, ev("c")); err != nil || r != (Result{Seq: 3, Duplicate: true}) {
		t.Errorf("B56: %+v, %v", r, err)
	}
	calls.want(t, "a:1", "dead x", "b:2", "c:3")
	if st := b.Stats(); st.Log != a.State() || st.Events != 1 || st.Dead != 2 {
		t.Errorf("%+v, the other has %+v", st, a.State())
	}
}

func TestForeignRowsArePolled(t *testing.T) {
	var calls callbacks
	a := fresh(t, patient)
	reopen(t, a.cfg.Path, calls.install, pollOften, patient)
	for i, id := range []string{"a", "b"} {
		add(t, a, ev(id))
		poll.Until(t, id, func() bool { return len(calls.got()) > i })
	}
	calls.want(t, "a:1", "b:2")
}

// AEPWSSTORE-3: events that the other relay evicts before they are read are reported.
func TestForeignRowsEvictedUnread(t *testing.T) {
	var calls callbacks
	a := fresh(t, func(c *Config) { c.MaxEvents = 1 })
	add(t, a, ev("a"))
	b := reopen(t, a.cfg.Path, calls.install)
	for _, id := range []string{"b", "c", "d"} {
		add(t, a, ev(id))
	}
	wantErr(t, "refresh", b.Refresh(), nil)
	calls.want(t, "skipped 3", "d:4")
	wantErr(t, "close", b.Close(), nil)
	wantErr(t, "refresh", b.Refresh(), ErrStopped)
}

// Relays that create the database at the same moment agree on one order.
func TestSimultaneousCreation(t *testing.T) {
	for range 5 {
		path := filepath.Join(t.TempDir(), "data", "aepws.db")
		var calls [3]callbacks
		var logs []*Log
		for i := range calls {
			logs = append(logs, reopen(t, path, calls[i].install, patient))
		}
		var replies []chan reply
		for i := range 30 {
			replies = append(replies, begun(logs[i%len(logs)], ev(fmt.Sprint("e", i))))
		}
		want := make([]string, len(replies))
		for i, c := range replies {
			r := <-c
			wantErr(t, "append", r.err, nil)
			want[r.Seq-1] = fmt.Sprint("e", i, ":", r.Seq)
		}
		for i, l := range logs {
			wantErr(t, "refresh", l.Refresh(), nil)
			calls[i].want(t, want...)
		}
	}
}

func TestOpenWhileAnotherWrites(t *testing.T) {
	a := fresh(t)
	add(t, a, ev("a"))
	defer hold(t, a)()
	wantSeqs(t, "the second relay", reopen(t, a.cfg.Path), 1, 1)
}

// A writer holds the turnstile for as long as it waits for the write lock.
func TestWaitingWriterHoldsTheTurnstile(t *testing.T) {
	a := fresh(t, patient)
	add(t, a, ev("a"))
	b := reopen(t, a.cfg.Path, patient)
	gate, err := os.Open(a.cfg.Path + "-lock")
	wantErr(t, "opening the turnstile", err, nil)
	defer gate.Close()
	held := func() bool {
		fd := int(gate.Fd())
		err := syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB)
		wantErr(t, "unlock", syscall.Flock(fd, syscall.LOCK_UN), nil)
		return errors.Is(err, syscall.EWOULDBLOCK)
	}
	release := sync.OnceFunc(hold(t, a))
	defer release()
	waiting := begun(b, ev("b"))
	poll.Until(t, "the turnstile is held", held)
	release()
	wantErr(t, "append", (<-waiting).err, nil)
	if held() {
		t.Error("the turnstile is still held")
	}
}

// AEPWSSTORE-2: a database whose numbers went back is not written.
func TestNumbersGoingBack(t *testing.T) {
	l := fresh(t)
	addAll(t, l, many(1, 2, 0)...)
	outside(t, l.cfg.Path, "DELETE FROM events WHERE seq = 2", "UPDATE sums SET last_seq = 1")
	_, err := try(l, ev("next"))
	wantErr(t, "append", err, ErrUnreadable)
}
