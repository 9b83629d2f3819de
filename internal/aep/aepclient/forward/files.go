package forward

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// Suffixes of the files beside the state file.
const (
	lockSuffix        = ".lock"
	useSuffix         = ".use"
	hostSuffix        = ".host"
	announcedSuffix   = ".announced"
	waitingSuffix     = ".waiting"
	undeliveredSuffix = ".undelivered"
)

const maxUndeliveredBytes = 64 << 20

// lockState keeps other processes from using a state file. The lock is on a
// separate file, because each save replaces the state file.
func lockState(path string) (unlock func(), err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("state file: %w", err)
	}
	f, err := os.OpenFile(path+lockSuffix, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("state file: %w", err)
	}
	if err := platform.Lock(f, platform.Exclusive, 0); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("state file %s: %w; give each process its own --state", path, err)
	}
	return func() { _, _ = platform.Unlock(f), f.Close() }, nil
}

// appendUndelivered adds an event to a file as one line, and syncs the file.
func appendUndelivered(path string, text []byte) error {
	if info, err := os.Stat(path); err == nil && info.Size() > maxUndeliveredBytes {
		return fmt.Errorf("move or remove %s: it is larger than %d bytes (fixed limit)", path, maxUndeliveredBytes)
	}
	var line bytes.Buffer
	if endsMidLine(path) {
		line.WriteByte('\n')
	}
	if err := json.Compact(&line, text); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	_, err = f.Write(append(line.Bytes(), '\n'))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		// The line may be missing on the disk, and would spoil the next one there.
		return errors.Join(err, os.Truncate(path, info.Size()))
	}
	return client.SyncDir(filepath.Dir(path))
}

// endsMidLine reports whether a file's last line is incomplete, as it is after
// a crash.
func endsMidLine(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	var last [1]byte
	if _, err = f.Seek(-1, io.SeekEnd); err == nil {
		_, err = f.Read(last[:])
	}
	return err == nil && last[0] != '\n'
}
