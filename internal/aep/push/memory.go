package push

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
)

const (
	keyBytes = 8
	// maxTold is how many questions and runs a device remembers.
	maxTold = 1024
)

// key names a question or the end of a run. It is stored, and the same on every node.
type key [keyBytes]byte

func keyOf(fleet, session, typ, id string) key {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q%q%q%q", fleet, session, typ, id))
	return key(sum[:keyBytes])
}

// told is the keys of what a device was last told, oldest first. Immutable.
type told []byte

func (t told) has(k key) bool {
	for held := range slices.Chunk(t, keyBytes) {
		if bytes.Equal(held, k[:]) {
			return true
		}
	}
	return false
}

func (t told) with(notices []notice) told {
	next := slices.Clone(t)
	for _, n := range notices {
		next = append(next, n.key[:]...)
	}
	return next[max(len(next)-maxTold*keyBytes, 0):]
}
