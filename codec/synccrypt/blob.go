package synccrypt

import (
	"crypto/sha256"
	"fmt"
	"io"
	"strconv"
)

const (
	// ChunkBytes is the size of a chunk's plain text; the last of a blob may be
	// shorter (D50).
	ChunkBytes = 256 << 10
	// SealedExtra is what sealing adds to a chunk: nonce and tag.
	SealedExtra = nonceBytes + tagBytes
	// MaxChunks is how many chunks a blob may have, so that its manifest fits into
	// one row: 512 MiB.
	MaxChunks = 2048
)

// SealChunk encrypts a blob's chunk with the given zero-based index and appends
// the nonce and ciphertext, len(plain)+SealedExtra bytes (D50). plain is
// borrowed and must not overlap dst. It reads 12 bytes from random, or from
// crypto/rand if that is nil. It returns ErrChunk if plain exceeds ChunkBytes,
// the blob id is not a valid row id, or index is not below MaxChunks. Other
// errors come from random.
func (id *Identity) SealChunk(dst, plain []byte, blob string, index int, random io.Reader) ([]byte, error) {
	if err := checkChunk(len(plain), blob, index); err != nil {
		return dst, err
	}
	s := getScratch()
	defer s.put()
	if err := readRandom(random, s.nonce[:]); err != nil {
		return dst, err
	}
	s.chunkData(id.OwnerID, blob, index)
	return id.aead.Seal(append(dst, s.nonce[:]...), s.nonce[:], plain, s.aad), nil
}

// OpenChunk authenticates and decrypts a sealed chunk and appends the plaintext
// to dst, which must not overlap it. It returns ErrChunk if the length or an
// argument is out of range, and ErrTag if the chunk was modified or is not the
// one requested.
func (id *Identity) OpenChunk(dst, sealed []byte, blob string, index int) ([]byte, error) {
	if len(sealed) < SealedExtra {
		return dst, fmt.Errorf("synccrypt: chunk %d: %w: shorter than nonce and tag", index, ErrChunk)
	}
	if err := checkChunk(len(sealed)-SealedExtra, blob, index); err != nil {
		return dst, err
	}
	s := getScratch()
	defer s.put()
	s.chunkData(id.OwnerID, blob, index)
	plain, err := id.aead.Open(dst, sealed[:nonceBytes], sealed[nonceBytes:], s.aad)
	if err != nil {
		return dst, fmt.Errorf("synccrypt: chunk %d: %w", index, ErrTag)
	}
	return plain, nil
}

func checkChunk(size int, blob string, index int) error {
	switch {
	case size > ChunkBytes:
		return fmt.Errorf("synccrypt: chunk %d: %w: %d bytes of %d", index, ErrChunk, size, ChunkBytes)
	case index < 0 || index >= MaxChunks:
		return fmt.Errorf("synccrypt: chunk %d: %w: a blob has up to %d", index, ErrChunk, MaxChunks)
	case !ValidRowID(blob):
		return fmt.Errorf("synccrypt: chunk %d: %w: the blob id is not a valid row id", index, ErrChunk)
	}
	return nil
}

// chunkData writes the additional data of D50 into s.aad.
func (s *scratch) chunkData(owner, blob string, index int) {
	aad := append(s.aad[:0], `{"blobId":`...)
	aad = quoter.Append(aad, blob)
	aad = append(aad, `,"index":`...)
	aad = strconv.AppendInt(aad, int64(index), 10)
	aad = append(aad, `,"ownerId":`...)
	aad = quoter.Append(aad, owner)
	s.aad = append(aad, `,"v":1}`...)
}

// ChunkHash returns the name under which relays store a sealed chunk: its
// SHA-256 in 43 base64url characters (D50).
func ChunkHash(sealed []byte) string { return HashText(sha256.Sum256(sealed)) }

// HashText encodes a SHA-256 as 43 base64url characters, as chunks and
// manifests do.
func HashText(sum [sha256.Size]byte) string { return base64url.EncodeToString(sum[:]) }

const hashChars = 43

func validHash(s string) bool {
	var sum [sha256.Size]byte
	return len(s) == hashChars && decodeBytes(sum[:0], []byte(s))
}
