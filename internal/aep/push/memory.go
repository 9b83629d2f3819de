package push

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/internal/aep/hub"
)

const (
	keyBytes = 8
	// maxRemembered is how many keys a memory holds.
	maxRemembered = 1024
)

// key names a question, the end of a run, or a subscription. It is stored, and the same
// on every node.
type key [keyBytes]byte

func keyOf(fleet, session, typ, id string) key {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q%q%q%q", fleet, session, typ, id))
	return key(sum[:keyBytes])
}

// fingerprint includes auth, so that only the browser can ask whether its subscription is gone.
func (sub Subscription) fingerprint() key {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q%q", sub.Endpoint, sub.Auth))
	return key(sum[:keyBytes])
}

// memory is the latest keys, oldest first. Immutable.
type memory []byte

func storedMemory(b []byte) memory { return b[len(b)%keyBytes:] }

func (m memory) has(k key) bool {
	for held := range slices.Chunk(m, keyBytes) {
		if bytes.Equal(held, k[:]) {
			return true
		}
	}
	return false
}

func (m memory) with(keys ...key) memory {
	next := slices.Clone(m)
	for _, k := range keys {
		next = append(next, k[:]...)
	}
	return latest(next, maxRemembered*keyBytes)
}

// latest returns at most the last count elements, and does not keep the others alive.
func latest[S ~[]E, E any](list S, count int) S {
	if len(list) <= count {
		return list
	}
	return slices.Clone(list[len(list)-count:])
}

func (s *Service) toldBytes(f *hub.Fleet) (n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.byFleet[f.Name] {
		n += int64(len(d.told) + len(d.waiting)*noticeBytes)
	}
	return n
}

// trimTold gives each of a fleet's devices an equal part. The keys come first, since they
// are small and prevent repeats.
func (s *Service) trimTold(f *hub.Fleet, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	devices := s.byFleet[f.Name]
	for _, d := range devices {
		part := int(bytes) / len(devices)
		d.told = latest(d.told, part/keyBytes*keyBytes)
		d.waiting = latest(d.waiting, (part-len(d.told))/noticeBytes)
	}
}
