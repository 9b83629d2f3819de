package sqldb

import (
	"os"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// turnstileWait bounds the wait for a process that is suspended while it holds
// the turnstile.
const turnstileWait = time.Second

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
	file, err := platform.CreateOwned(database+"-lock", 0o600)
	if err != nil {
		file, _ = os.OpenFile(database+"-lock", os.O_RDWR, 0)
	}
	return Turnstile{file}
}

// Pass runs f while holding the turnstile.
func (t Turnstile) Pass(f func() error) error {
	if t.file != nil && platform.Lock(t.file, platform.Exclusive, turnstileWait) == nil {
		defer func() { _ = platform.Unlock(t.file) }()
	}
	return f()
}

// Close closes the file and leaves it in place for other processes.
func (t Turnstile) Close() error {
	if t.file == nil {
		return nil
	}
	return t.file.Close()
}
