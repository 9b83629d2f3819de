package push

import (
	"errors"
	"os"
	"time"
)

var errNotSaved = errors.New("cannot rewrite " + FileName + ": see the relay's log")

// EraseFleet forgets the devices that a fleet has registered up to a time (R3574). It does
// not block; finish does, and reports whether they have left the file.
func (s *Service) EraseFleet(fleet string, at time.Time) (finish func() error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at.After(s.erased[fleet]) {
		s.erased[fleet] = at
	}
	for _, d := range s.devices {
		if s.isErasedLocked(d.registration) {
			s.removeLocked(d)
		}
	}
	return func() error {
		if s.save() {
			return nil
		}
		if _, err := os.Stat(s.file.path()); err != nil {
			return nil // without a usable data directory, devices are only in memory
		}
		return errNotSaved
	}
}

func (s *Service) isErasedLocked(r *registration) bool {
	at, found := s.erased[r.Grant.Fleet]
	return found && r.Renewed.UnixMilli() <= at.UnixMilli()
}
