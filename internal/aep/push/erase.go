package push

import (
	"errors"
	"os"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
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
			return s.file.sweep()
		}
		if _, err := os.Stat(s.file.path()); err != nil {
			return nil // without a usable data directory, devices are only in memory
		}
		return errNotSaved
	}
}

// HoldsFleet reports whether EraseFleet would remove a device whose token is still valid.
func (s *Service) HoldsFleet(fleet string, until time.Time) bool {
	for _, d := range s.devicesOf(fleet) {
		h := s.holderOf(d)
		if h.grant != nil && h.Grant.Fleet == fleet && h.Renewed.UnixMilli() <= until.UnixMilli() {
			return true
		}
	}
	return false
}

// sweep removes what killed saves have left, which may list erased devices. Once is enough,
// and a start repeats every erasure.
func (f *file) sweep() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.swept {
		return nil
	}
	err := client.RemoveUnfinished(f.path())
	f.swept = err == nil
	return err
}

func (s *Service) isErasedLocked(r *registration) bool {
	at, found := s.erased[r.Grant.Fleet]
	return found && r.Renewed.UnixMilli() <= at.UnixMilli()
}
