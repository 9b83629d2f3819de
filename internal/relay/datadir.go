package relay

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

// storingSurface is a surface with a database in the data directory.
type storingSurface struct {
	name, file string
	open       func() error
}

// openStores checks the data directory and opens the surfaces that use it. After
// an error the caller closes those that were opened.
func (r *Relay) openStores() error {
	surfaces := slices.DeleteFunc([]storingSurface{
		{config.SurfaceSync, SyncFile, func() error { return r.openSync(r.version) }},
		{config.SurfaceFirehose, FirehoseFile, r.openFirehose},
		{config.SurfaceAEPWS, AEPWSFile, r.openAEPWS},
	}, func(s storingSurface) bool { return !r.cfg.Serves(s.name) })
	if r.cfg.History.Enabled() && !r.cfg.Cluster.Enabled() {
		// Unlike the surfaces below, a history is never on by default.
		if err := checkDataDir(r.cfg.Data, []storingSurface{{file: historystore.FileName}}); err != nil && !isFull(err) {
			return &config.VariableError{Env: config.EnvData, Err: err}
		}
	}
	if len(surfaces) == 0 {
		return nil
	}
	switch err := checkDataDir(r.cfg.Data, surfaces); {
	case err == nil:
	case isFull(err):
		// What is stored can still be served, and space may come back.
		r.log.Warn("the data directory is full", "error", err)
	case r.cfg.DataSet:
		return &config.VariableError{Env: config.EnvData, Err: err}
	default:
		r.noData = true
		r.log.Warn("the data directory is not usable, so nothing can be stored: "+
			"set SLUICE_DATA to a writable directory, or SLUICE_SURFACES=aep", "error", err)
	}
	for _, s := range surfaces {
		err := s.open()
		if err == nil {
			continue
		}
		if !r.noData || r.cfg.Named {
			return err
		}
		r.log.Warn("a surface is not served", "surface", s.name, "error", err)
	}
	return nil
}

// checkDataDir returns why the surfaces could not write to dir, or nil. It does
// not create dir: if that is missing, it tries the nearest parent that exists.
func checkDataDir(dir string, surfaces []storingSurface) error {
	existing := filepath.Clean(dir)
	for existing != filepath.Dir(existing) {
		if _, err := os.Lstat(existing); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		existing = filepath.Dir(existing)
	}
	probe, err := os.CreateTemp(existing, ".sluice-probe-")
	if err != nil {
		return notWritable(dir, err)
	}
	if err := errors.Join(probe.Close(), os.Remove(probe.Name())); err != nil {
		return notWritable(dir, err)
	}
	const readWrite = 0o6 // R_OK|W_OK of access(2)
	for _, s := range surfaces {
		// Opening and closing a database would release this process's locks on it.
		path := filepath.Join(dir, s.file)
		if err := syscall.Access(path, readWrite); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return notWritable(path, err)
		}
	}
	return nil
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

func notWritable(path string, err error) error {
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = withPath.Err // the probe's name would only confuse
	}
	return fmt.Errorf("user %d cannot write to %q: %w", os.Geteuid(), path, err)
}
