package device

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// The files of a device's directory. The credentials change only under the
// directory's lock.
const (
	databaseFile   = "device.db"
	credentialFile = "credential"      // the current owner
	nextFile       = "credential.next" // the new owner during a re-key
	oldFile        = "credential.old"  // the previous owner, until it is closed
	writtenFile    = "credential.tmp"  // one that is being written
	restoredFile   = "restored"        // empty; there from a restore until the first sync
	chunksDir      = "chunks"
)

// lockTimeout bounds the wait for another process's lock. Holders only write a
// few small files.
const lockTimeout = 5 * time.Second

// Errors of a device's directory.
var (
	ErrBusy  = errors.New("another process is changing this device")
	ErrOwner = errors.New("the credential and the database belong to different owners")
	ErrMode  = errors.New("other users can read the credential")
)

// directory is the path of a device. Its methods manage the credential files.
type directory string

func (p directory) path(name string) string { return filepath.Join(string(p), name) }

// lock excludes other processes and goroutines from changing the credentials.
// It returns ErrBusy after lockTimeout.
func (p directory) lock() (unlock func(), err error) {
	return lockPath(string(p), platform.Exclusive, lockTimeout)
}

// lockPath locks a file or directory, or returns ErrBusy after the timeout.
func lockPath(path string, mode platform.LockMode, timeout time.Duration) (unlock func(), err error) {
	unlock, err = platform.LockPath(path, mode, timeout)
	if errors.Is(err, platform.ErrLocked) {
		err = ErrBusy
	}
	if err != nil {
		return nil, fmt.Errorf("locking %q: %w", path, err)
	}
	return unlock, nil
}

func (p directory) has(name string) bool {
	_, err := os.Lstat(p.path(name))
	return err == nil
}

// read returns the credential in a file, or nil and "" if the file does not
// exist. It refuses a file that other users can read. Errors never contain the
// credential.
func (p directory) read(name string) (*synccrypt.Identity, string, error) {
	path := p.path(name)
	exposure, err := platform.Exposure(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, "", nil
	case err != nil:
		return nil, "", err
	case exposure != "":
		return nil, "", fmt.Errorf("%w: %q %s, and re-key if somebody may have read it", ErrMode, path, exposure)
	}
	text, err := ReadCredential(path, nil)
	if err != nil {
		return nil, "", fmt.Errorf("%q: %w", path, err)
	}
	id, text, err := synccrypt.ParseCredential(text)
	if err != nil {
		return nil, "", fmt.Errorf("%q: %w", path, err)
	}
	return id, text, nil
}

// write stores a credential atomically and durably, replacing any existing
// file. The caller holds the lock.
func (p directory) write(name, credential string) error {
	err := writeSynced(p.path(writtenFile), []byte(credential+"\n"))
	if err != nil {
		_ = os.Remove(p.path(writtenFile))
		return err
	}
	return p.rename(writtenFile, name)
}

// rename renames a file durably.
func (p directory) rename(from, to string) error {
	if err := platform.Rename(p.path(from), p.path(to)); err != nil {
		return err
	}
	return platform.Sync(string(p))
}

// remove deletes a file durably, if it exists.
func (p directory) remove(name string) error {
	if !p.has(name) {
		return nil
	}
	if err := ignoreAbsent(platform.Remove(p.path(name))); err != nil {
		return err
	}
	return platform.Sync(string(p))
}

// writeSynced creates or overwrites a private file and syncs it.
func writeSynced(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err = platform.MakePrivate(path); err == nil {
		_, err = f.Write(data)
	}
	return errors.Join(err, f.Sync(), f.Close())
}

// settle completes or undoes an interrupted change of owner (D39), and returns
// the identity of the database's owner. The change counts as done if its
// transaction committed.
//
//	before: credential, credential.next     the transaction was not committed
//	after:  credential, credential.next     no file was renamed
//	after:  credential.old, credential.next one was
//
// The caller holds the lock. settle is idempotent.
func (p directory) settle(owner string) (*synccrypt.Identity, error) {
	_ = os.Remove(p.path(writtenFile)) // left by a crash
	current, _, err := p.read(credentialFile)
	if err != nil {
		return nil, err
	}
	next, _, err := p.read(nextFile)
	if err != nil {
		return nil, err
	}
	if next != nil && next.OwnerID == owner {
		if current != nil {
			if err := p.rename(credentialFile, oldFile); err != nil {
				return nil, err
			}
		}
		return next, p.rename(nextFile, credentialFile)
	}
	switch {
	case current == nil:
		return nil, fmt.Errorf("%q: %w; without it the device cannot decrypt its owner's events", p.path(credentialFile), fs.ErrNotExist)
	case current.OwnerID != owner:
		return nil, fmt.Errorf("%q: %w (%s, not %s)", string(p), ErrOwner, brief(current.OwnerID), brief(owner))
	}
	return current, p.remove(nextFile)
}

// brief shortens an owner id for an error.
func brief(owner string) string {
	const shown = 6
	if len(owner) <= shown {
		return owner
	}
	return strings.ToValidUTF8(owner[:shown], "?") + "..."
}
