package follow

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
)

// identityBytes is long enough that no emitter can hide an event by forging a
// collision.
const identityBytes = 16

// maxRecent is how many identities the state file keeps. After a disconnect an
// emitter resends its last events, and the relay delivers them live again
// (R190), possibly to a restarted reader.
const maxRecent = 4096

// identity is a hash of an event's (source, id).
type identity [identityBytes]byte

// identify returns the identity of a pair. buf is scratch.
func identify(buf []byte, source, id string) (identity, []byte) {
	buf = binary.AppendUvarint(buf[:0], uint64(len(source)))
	buf = append(append(buf, source...), id...)
	sum := sha256.Sum256(buf)
	return identity(sum[:identityBytes]), buf
}

// memory is the deduplication set. It holds the newest limit to 2*limit
// identities; a hit refreshes an entry.
type memory struct {
	limit      int
	young, old map[identity]struct{}
	pinned     map[identity]struct{} // see pin

	recent []identity // a ring once it has grown to maxRecent
	next   int        // its oldest
}

func newMemory(limit int) *memory {
	return &memory{limit: limit, young: map[identity]struct{}{}}
}

// has reports whether id is remembered.
func (m *memory) has(id identity) bool {
	if _, ok := m.young[id]; ok {
		return true
	}
	_, old := m.old[id]
	if _, pinned := m.pinned[id]; !old && !pinned {
		return false
	}
	m.put(id)
	return true
}

// add remembers id, which is new.
func (m *memory) add(id identity) {
	m.put(id)
	if len(m.recent) < maxRecent {
		m.recent = append(m.recent, id)
		return
	}
	m.recent[m.next] = id
	m.next = (m.next + 1) % maxRecent
}

func (m *memory) put(id identity) {
	if len(m.young) >= m.limit {
		m.young, m.old = make(map[identity]struct{}, m.limit), m.young
	}
	m.young[id] = struct{}{}
}

// pin protects the current entries from eviction during a replay of any size.
// At most 4*limit are pinned.
func (m *memory) pin() {
	if m.pinned == nil || len(m.pinned) > 2*m.limit {
		m.pinned = map[identity]struct{}{}
	}
	maps.Copy(m.pinned, m.old)
	maps.Copy(m.pinned, m.young)
}

// appendRecent appends the newest identities, oldest first.
func (m *memory) appendRecent(dst []byte) []byte {
	for i := range m.recent {
		id := m.recent[(m.next+i)%len(m.recent)]
		dst = append(dst, id[:]...)
	}
	return dst
}
