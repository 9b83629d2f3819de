package sqldb

import (
	"errors"
	"os"
	"syscall"
	"time"
)

const (
	// turnstileWait bounds the wait for a process that is suspended while it
	// holds the turnstile.
	turnstileWait  = time.Second
	turnstileRetry = 500 * time.Microsecond
)

// Turnstile makes the writers of several processes take turns. SQLite's write
// lock has no queue: a busy writer takes it again before a waiting one wakes up.
// A writer therefore holds the turnstile while it waits for the lock, which
// keeps the other from starting its next transaction.
//
// It only provides fairness, so a writer that cannot get it goes on without. It
// has a file of its own because closing a descriptor of the database would
// release SQLite's locks.
type Turnstile struct {
	file *os.File // nil if it could not be opened
}

// OpenTurnstile opens or creates the turnstile of the database at that path.
func OpenTurnstile(database string) Turnstile {
	file, _ := os.OpenFile(database+"-lock", os.O_RDWR|os.O_CREATE, 0o600)
	return Turnstile{file}
}

// Pass runs f while holding the turnstile.
func (t Turnstile) Pass(f func() error) error {
	if t.file == nil {
		return f()
	}
	fd := int(t.file.Fd())
	for end := time.Now().Add(turnstileWait); time.Now().Before(end); time.Sleep(turnstileRetry) {
		if err := syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB); !errors.Is(err, syscall.EWOULDBLOCK) {
			break
		}
	}
	defer func() { _ = syscall.Flock(fd, syscall.LOCK_UN) }()
	return f()
}

// Close closes the file and leaves it in place for other processes.
func (t Turnstile) Close() error {
	if t.file == nil {
		return nil
	}
	return t.file.Close()
}
