package watch

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Interval is how often to call [Watcher.Poll].
const Interval = 500 * time.Millisecond

// Cause is why files are loaded.
type Cause string

// The causes.
const (
	Start   Cause = "start"
	Changed Cause = "file changed"
	Signal  Cause = "SIGHUP"
)

// Files are loaded together or not at all, such as a certificate and its key.
type Files struct {
	// Kind is what the files hold, in one word. It is the metric's label, and
	// completes "keeping the previous" in the log.
	Kind  string
	Paths []string
	// Load puts the contents of Paths in force and returns attributes for the log.
	// After an error the previous contents must still be in force. texts is shared,
	// immutable. A Watcher makes one call at a time.
	Load func(texts [][]byte, cause Cause) (attrs []any, err error)
}

// Watcher follows files. Any goroutine but a loop.
type Watcher struct {
	// Set before use.
	Log *slog.Logger
	// Reloaded, if not nil, is called after each line in the log.
	Reloaded func(kind string, cause Cause, err error)

	mu  sync.Mutex               // serialises loads
	all atomic.Pointer[[]*entry] // written under mu
}

type digest [sha256.Size]byte

type entry struct {
	Files
	// failure is why the current contents are not loaded, as last logged, or nil. It
	// is written under Watcher.mu.
	failure atomic.Pointer[string]

	// Guarded by Watcher.mu.
	loaded, polled digest
}

// attempt is one reading of an entry, and the result of loading it.
type attempt struct {
	*entry
	texts        [][]byte
	sum          digest
	readErr, err error
	attrs        []any
}

// Add loads the files, and watches them if that succeeds. It logs nothing.
func (w *Watcher) Add(files Files) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	a := (&entry{Files: files}).read()
	if !a.load(Start) {
		return a.err
	}
	a.polled = a.sum
	all := append(slices.Clone(w.entries()), a.entry)
	w.all.Store(&all)
	return nil
}

// Poll loads the files that have changed and then stayed the same since the
// previous poll. It reports whether any were loaded.
func (w *Watcher) Poll() bool { return w.reload(Changed) }

// Reload loads all files at once, changed or not. It reports whether any were loaded.
func (w *Watcher) Reload() bool { return w.reload(Signal) }

// Watching reports whether any files were added.
func (w *Watcher) Watching() bool { return len(w.entries()) > 0 }

// Failing reports for each kind whether its files failed to load, so that older
// contents are in force. It never blocks.
func (w *Watcher) Failing() map[string]bool {
	failing := map[string]bool{}
	for _, e := range w.entries() {
		failing[e.Kind] = failing[e.Kind] || e.failure.Load() != nil
	}
	return failing
}

// Failure says why files of a kind failed to load.
type Failure struct{ Kind, Cause string }

// Failures returns the causes behind [Watcher.Failing]. It never blocks.
func (w *Watcher) Failures() (failures []Failure) {
	for _, e := range w.entries() {
		if cause := e.failure.Load(); cause != nil {
			failures = append(failures, Failure{e.Kind, *cause})
		}
	}
	return failures
}

func (w *Watcher) entries() []*entry {
	if all := w.all.Load(); all != nil {
		return *all
	}
	return nil
}

func (w *Watcher) reload(cause Cause) (loaded bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var due []*attempt
	for _, e := range w.entries() {
		a := e.read()
		settled := a.sum == e.polled
		e.polled = a.sum
		if cause == Signal || (settled && (a.sum != e.loaded || e.failure.Load() != nil)) {
			due = append(due, a)
			loaded = a.load(cause) || loaded
		}
	}
	for _, a := range due {
		if a.err != nil && loaded {
			a.load(cause) // it may have conflicted with what another file has replaced
		}
		w.report(a, cause)
	}
	return loaded
}

func (e *entry) read() *attempt {
	a, hash := &attempt{entry: e}, sha256.New()
	for _, path := range e.Paths {
		text, err := Read(path)
		if err != nil && a.readErr == nil {
			a.readErr = fmt.Errorf("%q: %w", path, err)
		}
		a.texts = append(a.texts, text)
		_, _ = fmt.Fprintln(hash, len(text), err)
		hash.Write(text)
	}
	hash.Sum(a.sum[:0])
	return a
}

func (a *attempt) load(cause Cause) bool {
	if a.err = a.readErr; a.err == nil {
		a.attrs, a.err = a.Load(a.texts, cause)
	}
	if a.err == nil {
		a.loaded = a.sum
	}
	return a.err == nil
}

// report logs an attempt, unless it is a poll that has failed as before.
func (w *Watcher) report(a *attempt, cause Cause) {
	switch last := a.failure.Load(); {
	case a.err == nil:
		a.failure.Store(nil)
		w.Log.Info("reloaded", append(a.attrs, "kind", a.Kind, "cause", string(cause))...)
	case cause == Changed && last != nil && *last == a.err.Error():
		return
	default:
		a.failure.Store(new(a.err.Error()))
		w.Log.Error("reload failed, keeping the previous "+a.Kind, "error", a.err, "cause", string(cause))
	}
	if w.Reloaded != nil {
		w.Reloaded(a.Kind, cause, a.err)
	}
}
