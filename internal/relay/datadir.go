package relay

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// storeFiles returns the files of the surfaces that store by default.
func storeFiles(cfg config.Config) (files []string) {
	for _, m := range cfg.Modules {
		if storer, ok := m.(surface.Storer); ok && cfg.Serves(m.Name()) {
			files = append(files, storer.File())
		}
	}
	return files
}

// checkStores checks the data directory for the storeFiles.
func (r *Relay) checkStores() error {
	files := storeFiles(r.cfg)
	if len(files) == 0 {
		return nil
	}
	switch err := checkDataDir(r.cfg.Data, files...); {
	case err == nil:
	case platform.IsDiskFull(err):
		// What is stored can still be served, and space may come back.
		r.log.Warn("the data directory is full", "error", err)
	case r.cfg.DataSet && r.cfg.Named:
		return &settings.VariableError{Env: settings.EnvData, Err: err}
	default:
		r.noData = true
		r.log.Warn("the data directory is not usable, so nothing can be stored: "+
			"set SLUICE_DATA to a writable directory, or SLUICE_SURFACES=aep", "error", err)
	}
	return nil
}

// checkData implements surface.Host.CheckData.
func (r *Relay) checkData(file string) error {
	if err := checkDataDir(r.cfg.Data, file); err != nil && !platform.IsDiskFull(err) {
		return &settings.VariableError{Env: settings.EnvData, Err: err}
	}
	return nil
}

// checkDataDir returns why files could not be written in dir, or nil. It does
// not create dir: if that is missing, it tries the nearest parent that exists.
func checkDataDir(dir string, files ...string) error {
	probe, err := os.CreateTemp(nearestExisting(dir), ".sluice-probe-")
	if err != nil {
		return notWritable(dir, err)
	}
	if err := errors.Join(probe.Close(), os.Remove(probe.Name())); err != nil {
		return notWritable(dir, err)
	}
	return checkDataFiles(dir, files)
}

// nearestExisting returns dir, or else its nearest parent that exists.
func nearestExisting(dir string) string {
	existing := filepath.Clean(dir)
	for existing != filepath.Dir(existing) {
		if _, err := os.Lstat(existing); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		existing = filepath.Dir(existing)
	}
	return existing
}

// checkDataFiles returns why one of the files that exist cannot be written, or nil.
func checkDataFiles(dir string, files []string) error {
	const readWrite = 0o6 // R_OK|W_OK of access(2)
	for _, file := range files {
		// Opening and closing a database would release this process's locks on it.
		path := filepath.Join(dir, file)
		if err := syscall.Access(path, readWrite); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return notWritable(path, err)
		}
	}
	return nil
}

func notWritable(path string, err error) error {
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = withPath.Err // the probe's name would only confuse
	}
	return fmt.Errorf("user %d cannot write to %q: %w", os.Geteuid(), path, err)
}
