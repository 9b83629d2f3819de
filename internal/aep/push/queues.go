package push

import (
	"slices"

	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// noticeBytes estimates a notice with news of its own.
const noticeBytes = 512

// startDeliveryLocked has a device's queue served, and counts it as a fleet's meanwhile.
func (s *Service) startDeliveryLocked(d *device, f *hub.Fleet) {
	s.served[f] = append(s.served[f], d)
	s.goLocked(func() {
		s.deliver(d)
		s.mu.Lock()
		defer s.mu.Unlock()
		i := slices.Index(s.served[f], d)
		s.served[f] = slices.Delete(s.served[f], i, i+1)
		if len(s.served[f]) == 0 {
			delete(s.served, f)
		}
	})
}

func (s *Service) queuedBytes(f *hub.Fleet) (n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.served[f] {
		n += int64(len(d.queue)) * noticeBytes
	}
	return n
}

// trimQueues trims a fleet's queues to one length. A device that has a question keeps one,
// so its owner is still called to the board, which shows them all.
func (s *Service) trimQueues(f *hub.Fleet, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.served[f] {
		s.trimQueueLocked(d, max(int(bytes/noticeBytes)/len(s.served[f]), 1))
	}
}

func (s *Service) trimQueueLocked(d *device, length int) {
	if excess := len(d.queue) - length; excess > 0 {
		d.queue = slices.Clone(trim(d.queue, excess))
		s.dropped.Add(int64(excess))
	}
}
