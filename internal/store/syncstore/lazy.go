package syncstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/store/sqldb"
)

// Lazy is a Store whose database is made when something is first stored: a
// relay whose sync surface nobody uses leaves no trace. Until then nobody is
// known, and everybody may register. Any goroutine may call its methods, as
// those of Store.
type Lazy struct {
	// Immutable.
	cfg     Config
	onStore func()

	opened   atomic.Pointer[Store]
	mu       sync.Mutex // held while opening and closing
	failed   atomic.Pointer[error]
	retrying atomic.Bool
	closed   bool // guarded by mu
}

// OpenLazily opens the database of cfg if there is one, as Open does, and
// otherwise waits for the first write. Its directory is then made too. onStore is
// called once, when the database is opened; it must not call the store.
func OpenLazily(cfg Config, onStore func()) (*Lazy, error) {
	if _, err := cfg.withDefaults(); err != nil {
		return nil, err
	}
	l := &Lazy{cfg: cfg, onStore: onStore}
	switch _, err := os.Stat(cfg.Path); {
	case errors.Is(err, fs.ErrNotExist):
		return l, nil
	case err != nil:
		return nil, fmt.Errorf("store: opening %s: %w", cfg.Path, err)
	}
	if _, err := l.open(); err != nil {
		return nil, err
	}
	return l, nil
}

// open returns the store, which it makes unless it is there. It blocks. What it
// fails with is tried again with the next write: a disk may get room.
func (l *Lazy) open() (*Store, error) {
	if s := l.opened.Load(); s != nil {
		return s, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.opened.Load(); s != nil {
		return s, nil
	}
	if l.closed {
		return nil, ErrStopped
	}
	err := sqldb.MakeDir(filepath.Dir(l.cfg.Path))
	if err != nil {
		err = fmt.Errorf("store: making the data directory: %w", err)
	}
	var s *Store
	if err == nil {
		s, err = Open(l.cfg)
	}
	if err != nil {
		l.failed.Store(&err)
		return nil, err
	}
	l.failed.Store(nil)
	l.opened.Store(s)
	l.onStore()
	return s, nil
}

// Opened returns the store, nil as long as nothing was stored.
func (l *Lazy) Opened() *Store { return l.opened.Load() }

// Close closes the store, if it was opened. Later writes fail with ErrStopped.
func (l *Lazy) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if s := l.opened.Load(); s != nil {
		return s.Close()
	}
	return nil
}

// find returns the store if its database exists, which another relay may have
// created since the start, and ErrUnknownOwner if not. It blocks.
func (l *Lazy) find() (*Store, error) {
	if s := l.opened.Load(); s != nil {
		return s, nil
	}
	if _, err := os.Stat(l.cfg.Path); err != nil {
		return nil, ErrUnknownOwner
	}
	return l.open()
}

// async runs f on the store. If that is not open, get runs on a goroutine of
// its own, since it blocks. There are as many of those as requests that come
// meanwhile, which others bound.
func async[T any](l *Lazy, get func() (*Store, error), done func(T, error), f func(*Store)) {
	if s := l.opened.Load(); s != nil {
		f(s)
		return
	}
	go func() {
		s, err := get()
		if err != nil {
			var none T
			done(none, err)
			return
		}
		f(s)
	}()
}

// unlessMissing drops the error that find returns when there is no database.
func unlessMissing(err error) error {
	if errors.Is(err, ErrUnknownOwner) {
		return nil
	}
	return err
}

// PushAsync is Store.PushAsync.
func (l *Lazy) PushAsync(p Push, done func(PushResult, error)) {
	async(l, l.open, done, func(s *Store) { s.PushAsync(p, done) })
}

// PutBlobAsync is Store.PutBlobAsync.
func (l *Lazy) PutBlobAsync(auth Auth, hash string, body []byte, done func(bool, error)) {
	async(l, l.open, done, func(s *Store) { s.PutBlobAsync(auth, hash, body, done) })
}

// DeleteBlobsAsync is Store.DeleteBlobsAsync.
func (l *Lazy) DeleteBlobsAsync(auth Auth, hashes []string, done func(Freed, error)) {
	async(l, l.find, done, func(s *Store) { s.DeleteBlobsAsync(auth, hashes, done) })
}

// CompactStreamsAsync is Store.CompactStreamsAsync.
func (l *Lazy) CompactStreamsAsync(auth Auth, streams []string, done func(Reclaimed, error)) {
	async(l, l.find, done, func(s *Store) { s.CompactStreamsAsync(auth, streams, done) })
}

// CloseOwnerAsync is Store.CloseOwnerAsync.
func (l *Lazy) CloseOwnerAsync(auth Auth, done func(Closed, error)) {
	async(l, l.find, done, func(s *Store) { s.CloseOwnerAsync(auth, done) })
}

// CompactAllAsync is Store.CompactAllAsync.
func (l *Lazy) CompactAllAsync(done func(Reclaimed, error)) {
	failed := func(r Reclaimed, err error) { done(r, unlessMissing(err)) }
	async(l, l.find, failed, func(s *Store) { s.CompactAllAsync(done) })
}

// Ready is Store.Ready. If the last attempt to create the database failed, it
// returns why and starts another in the background.
func (l *Lazy) Ready() error {
	if s := l.opened.Load(); s != nil {
		return s.Ready()
	}
	err := l.failed.Load()
	if err == nil {
		return nil
	}
	if l.retrying.CompareAndSwap(false, true) {
		time.AfterFunc(watchInterval, func() {
			defer l.retrying.Store(false)
			_, _ = l.open() // the next call reports the result
		})
	}
	return *err
}

// Ping is Store.Ping. Where the last attempt to make the database failed it
// returns why.
func (l *Lazy) Ping() error {
	if s := l.opened.Load(); s != nil {
		return s.Ping()
	}
	if err := l.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Admit is Store.Admit.
func (l *Lazy) Admit(auth Auth) error {
	s, err := l.find()
	if err != nil {
		return unlessMissing(err)
	}
	return s.Admit(auth)
}

// Authorize is Store.Authorize.
func (l *Lazy) Authorize(auth Auth) error {
	s, err := l.find()
	if err != nil {
		return err
	}
	return s.Authorize(auth)
}

// AdmitBlob is Store.AdmitBlob.
func (l *Lazy) AdmitBlob(auth Auth, hash string) (duplicate bool, err error) {
	s, err := l.find()
	if err != nil {
		return false, unlessMissing(err)
	}
	return s.AdmitBlob(auth, hash)
}

// Pull is Store.Pull.
func (l *Lazy) Pull(q Pull, add func(envelope []byte)) (Page, error) {
	s, err := l.find()
	if err != nil {
		return Page{}, err
	}
	return s.Pull(q, add)
}

// Status is Store.Status.
func (l *Lazy) Status(auth Auth) (Status, error) {
	s, err := l.find()
	if err != nil {
		return Status{}, err
	}
	return s.Status(auth)
}

// Blob is Store.Blob.
func (l *Lazy) Blob(auth Auth, hash string) ([]byte, error) {
	s, err := l.find()
	if err != nil {
		return nil, err
	}
	return s.Blob(auth, hash)
}

// BlobSize is Store.BlobSize.
func (l *Lazy) BlobSize(auth Auth, hash string) (int64, error) {
	s, err := l.find()
	if err != nil {
		return 0, err
	}
	return s.BlobSize(auth, hash)
}

// Stats is Store.Stats, zero as long as nothing was stored.
func (l *Lazy) Stats() Stats {
	if s := l.opened.Load(); s != nil {
		return s.Stats()
	}
	return Stats{}
}
