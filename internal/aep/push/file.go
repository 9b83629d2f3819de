package push

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// FileName is the file of the devices in the data directory.
const FileName = "devices.json"

const (
	fileFormat = 1
	// maxFileBytes has room for the largest endpoint, signed token and memory of each device.
	maxFileBytes = maxDevices * 64 << 10
)

// file is the state of the writing.
type file struct {
	dir string // immutable after construction

	mu sync.Mutex // held during a write, and taken before Service.mu
	// Guarded by mu.
	version    uint64 // of the service, as last written
	failing    bool
	unreadable bool      // it may be a later release's, so it is left alone
	readAt     time.Time // of the last attempt
	swept      bool
}

type storedFile struct {
	Format  int            `json:"format"`
	Devices []storedDevice `json:"devices"`
	Gone    []byte         `json:"gone,omitempty"`
}

type storedDevice struct {
	registration
	Since          time.Time `json:"since"`
	Told           []byte    `json:"told,omitempty"`
	TopicsRefilled time.Time `json:"topics_refilled,omitzero"`
}

func (f *file) path() string { return filepath.Join(f.dir, FileName) }

// load never fails, because a relay is of use without notifications (R2205).
func (s *Service) load() {
	s.file.mu.Lock()
	defer s.file.mu.Unlock()
	stored, err := s.file.readLocked()
	if err != nil {
		s.hub.Log.Warn("cannot read the devices for notifications; until that succeeds, new ones will not outlive a restart", "error", err)
		return
	}
	s.addStored(stored, false)
}

// loadAgain reports whether it has read a file that was unreadable (R3080).
func (s *Service) loadAgain() bool {
	f := &s.file
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.unreadable || time.Since(f.readAt) < rereadInterval {
		return false
	}
	stored, err := f.readLocked()
	if err != nil {
		return false // load has warned
	}
	s.hub.Log.Info("the devices for notifications can be read again")
	s.addStored(stored, true)
	return true
}

func (f *file) readLocked() (stored storedFile, err error) {
	err = client.ReadFile(f.path(), maxFileBytes, func(text []byte) error {
		err := json.Unmarshal(text, &stored)
		if stored.Format != fileFormat && (err == nil || stored.Format != 0) {
			return fmt.Errorf("it has format %d, and this release reads only %d", stored.Format, fileFormat)
		}
		return err
	})
	if errors.Is(err, syscall.ENOTDIR) {
		err = nil
	}
	f.unreadable = err != nil
	f.readAt = time.Now()
	return stored, err
}

// addStored adds the file's devices to those in memory, which are newer. isLate says that the
// relay has already searched its data for fleets to withhold.
func (s *Service) addStored(stored storedFile, isLate bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = storedMemory(append(stored.Gone, s.ended...))
	for _, entry := range stored.Devices {
		r := &entry.registration
		if s.devices[r.Endpoint] != nil || len(s.devices) >= maxDevices {
			continue
		}
		if s.isErasedLocked(r) {
			s.version++
			continue
		}
		if err := r.parse(s.hosts); err != nil {
			s.hub.Log.Warn("a stored device gets no more notifications", "reason", err, "grant", r.Grant.Name, "fleet", r.Grant.Fleet)
			s.version++
			continue
		}
		if isLate {
			s.hub.Auth.NoteData(r.Grant.Fleet, FileName, r.Renewed)
		}
		d := newDevice(r, entry.Since)
		d.told = storedMemory(entry.Told)
		d.topicsRefilled = entry.TopicsRefilled
		s.addLocked(d)
	}
}

// save reports whether the file has all earlier changes. Concurrent calls share a write.
func (s *Service) save() bool {
	s.mu.Lock()
	wanted := s.version
	s.mu.Unlock()

	f := &s.file
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.unreadable || f.version >= wanted {
		return !f.unreadable
	}
	stored, version := s.snapshot()
	err := os.MkdirAll(f.dir, 0o700)
	if err == nil {
		err = client.WritePrivateJSON(f.path(), stored)
	}
	if err == nil {
		f.version = version
	} else if !f.failing {
		s.hub.Log.Warn("cannot store the devices for notifications, so they will not outlive a restart", "error", err)
	}
	f.failing = err != nil
	return err == nil
}

func (s *Service) snapshot() (storedFile, uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	stored := storedFile{Format: fileFormat, Devices: make([]storedDevice, 0, len(s.devices)), Gone: s.ended}
	for _, d := range s.devices {
		stored.Devices = append(stored.Devices, storedDevice{*d.registration, d.since, d.told, d.topicsRefilled})
	}
	return stored, s.version
}
