package device

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// ErrDeviceName reports an invalid device name (D12).
var ErrDeviceName = errors.New("a device's name is 1 to 64 characters from a-z, 0-9 and -")

// Create creates and opens a device in dir, creating the directory if
// necessary. The credential is a phrase or a native key (D2, D3), in any
// spelling that D5 allows. Other devices see the name (D15). It need not be
// unique, and "" picks a random one.
//
// An invalid credential or name creates nothing, not even the directory (hard
// case 13). The error is fs.ErrExist if dir already holds a device. After a
// crash, Create may be repeated with the same credential.
func Create(dir, credential, name string, o Options) (*Device, error) {
	id, text, err := synccrypt.ParseCredential(credential)
	if err != nil {
		return nil, err
	}
	if name == "" {
		name = randomName()
	}
	if !synccrypt.ValidDeviceID(name) {
		return nil, ErrDeviceName
	}
	p := directory(dir)
	if err := sqldb.MakeDir(dir); err != nil {
		return nil, err
	}
	unlock, err := p.lock()
	if err != nil {
		return nil, err
	}
	defer unlock()
	wrote, err := p.claimEmpty(text)
	if err == nil {
		err = p.makeChunks()
	}
	if err != nil {
		return nil, err
	}
	s, err := devicestore.Create(p.path(databaseFile), id.OwnerID, name, storeOptions(o))
	if err != nil {
		if wrote {
			_ = p.remove(credentialFile) // so that a retry may use another credential
		}
		return nil, fmt.Errorf("creating the device's database: %w", err)
	}
	return identified(newDevice(dir, s, id, p.loader(s), o))
}

// claimEmpty writes the credential into a directory without a device. It
// accepts the remains of an interrupted Create with the same credential, and
// returns fs.ErrExist for anything else. wrote is false if the credential
// already existed.
func (p directory) claimEmpty(credential string) (wrote bool, err error) {
	if p.has(nextFile) || p.has(oldFile) || (sqldb.Size(p.path(databaseFile)) > 0 && !p.has(credentialFile)) {
		return false, fmt.Errorf("there is a device in %q already: %w", string(p), fs.ErrExist)
	}
	if !p.has(credentialFile) {
		return true, p.write(credentialFile, credential)
	}
	// If the credentials match, the store decides whether the creation was
	// completed.
	if _, there, err := p.read(credentialFile); err != nil || there != credential {
		return false, fmt.Errorf("there is a device with another credential in %q already: %w", string(p), fs.ErrExist)
	}
	return false, nil
}

func (p directory) makeChunks() error {
	return sqldb.MakeDir(p.path(chunksDir))
}

// randomName uses 48 bits, enough to tell one owner's devices apart.
func randomName() string {
	b := make([]byte, 6)
	_, _ = rand.Read(b) // never fails
	return "d-" + hex.EncodeToString(b)
}

// Open opens the device in dir, after completing or undoing an interrupted
// re-key (D39). Several processes may open one device. Errors: fs.ErrNotExist,
// ErrMode if others can read the credential, ErrOwner if it does not match the
// database, ErrBusy if another process is changing it, and those of
// devicestore.Open.
func Open(dir string, o Options) (*Device, error) {
	p := directory(dir)
	if _, err := os.Stat(p.path(databaseFile)); err != nil {
		if errors.Is(err, fs.ErrNotExist) && p.has(credentialFile) {
			return nil, fmt.Errorf("the device in %q has a credential but no database, so its creation may have been interrupted: %w", dir, fs.ErrNotExist)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("no device in %q: %w", dir, fs.ErrNotExist)
		}
		return nil, err
	}
	s, err := devicestore.Open(p.path(databaseFile), storeOptions(o))
	if err != nil {
		return nil, fmt.Errorf("opening the device's database: %w", err)
	}
	id, err := p.settleStore(s)
	if err == nil {
		err = p.makeChunks()
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return identified(newDevice(dir, s, id, p.loader(s), o))
}

// identified returns d with an installation id of its own (D15, D16), or closes
// it.
func identified(d *Device) (*Device, error) {
	copied, err := d.store.Identify()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("storing the installation id: %w", err), d.Close())
	}
	if copied {
		d.warnCopied()
	}
	return d, nil
}

func (d *Device) warnCopied() {
	d.o.Log.Warn("this directory was copied or restored from a backup, so the device has a new installation id; " +
		"its name, rows and unsent edits are kept")
}

func storeOptions(o Options) devicestore.Options {
	return devicestore.Options{SeenMax: o.SeenMax, DeferredMax: o.DeferredMax, Logger: o.Log}
}

// Close closes the connections and the database. No other call may be running.
func (d *Device) Close() error {
	d.closeConnections()
	return d.store.Close()
}

// OwnerID returns the owner (D2, D3) as this process last saw it. Another
// process may have re-keyed the device since.
func (d *Device) OwnerID() string { return d.id.Load().OwnerID }

// DeviceID returns the device's name. Status has its installation id (D15).
func (d *Device) DeviceID() string { return d.store.Device() }

func (d *Device) directory() directory { return directory(d.dir) }

// loader returns a function that rereads the credential after a re-key in
// another process. It ignores the caller's owner, which may change before the
// lock is taken.
func (p directory) loader(s *devicestore.Store) func(string) (*synccrypt.Identity, error) {
	return func(string) (*synccrypt.Identity, error) { return p.settleStore(s) }
}

// settleStore takes the lock and calls settle with the database's owner.
func (p directory) settleStore(s *devicestore.Store) (*synccrypt.Identity, error) {
	unlock, err := p.lock()
	if err != nil {
		return nil, err
	}
	defer unlock()
	owner, err := s.Owner()
	if err != nil {
		return nil, err
	}
	return p.settle(owner)
}
