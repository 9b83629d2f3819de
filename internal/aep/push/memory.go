package push

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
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
	return next[max(len(next)-maxRemembered*keyBytes, 0):]
}
