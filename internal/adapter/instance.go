package adapter

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/internal/platform"
)

const (
	instanceFile = "running.json"
	lockTimeout  = 200 * time.Millisecond // outlasts the shared lock that Find takes
	stopTimeout  = 15 * time.Second
)

// ErrNotRunning means that no adapter uses the state directory.
var ErrNotRunning = errors.New("the adapter is not running")

// Instance is a running adapter, as recorded in its state directory.
type Instance struct {
	PID     int    `json:"pid"`
	Address string `json:"address"`
	Key     string `json:"key"`
}

// Find returns the adapter that runs in dir, or ErrNotRunning.
func Find(dir string) (Instance, error) {
	var in Instance
	unlock, err := platform.LockPath(dir, platform.Shared, 0)
	switch {
	case err == nil:
		unlock()
	case errors.Is(err, platform.ErrLocked):
		err = readJSON(filepath.Join(dir, instanceFile), &in)
	}
	if in.Address == "" && (err == nil || errors.Is(err, fs.ErrNotExist)) {
		err = ErrNotRunning
	}
	return in, err
}
