package synccrypt

import (
	"crypto/sha256"
	"sync"

	"github.com/sluice-relay/sluice/codec/internal/canon"
	"github.com/sluice-relay/sluice/codec/rawjson"
)

// keepBytes is the largest buffer retained between calls.
const keepBytes = 64 << 10

// scratch is the memory of one call. Nothing that is returned shares it.
type scratch struct {
	canon canon.Writer
	names rawjson.NameSet
	text  []byte // canonical spellings, plain text
	aad   []byte
	bytes []byte // a decoded or sealed body
	nonce [nonceBytes]byte
	sum   [sha256.Size]byte
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

func getScratch() *scratch { return scratches.Get().(*scratch) }

// put returns s to the pool, dropping oversized buffers.
func (s *scratch) put() {
	for _, buffer := range []*[]byte{&s.text, &s.aad, &s.bytes} {
		if cap(*buffer) > keepBytes {
			*buffer = nil
		}
	}
	s.canon.Shrink(keepBytes)
	s.names.Shrink()
	scratches.Put(s)
}
