package fastutf8

import (
	"encoding/binary"
	"unicode/utf8"
)

const (
	// MinBytes is the length from which sonic is faster than the standard library.
	MinBytes = 128
	// MaxBytes bounds one call of sonic, because the runtime cannot preempt its
	// machine code, and a garbage collection would keep all loops waiting for it.
	MaxBytes = 32 << 10
)

// Valid is [utf8.Valid].
func Valid(b []byte) bool {
	for b = skipASCII(b); len(b) >= MinBytes; b = skipASCII(b) {
		n := PieceEnd(b)
		if !validPiece(b[:n]) {
			return false
		}
		b = b[n:]
	}
	return utf8.Valid(b)
}

// skipASCII drops the leading blocks of 32 bytes that are all ASCII. Without
// AVX2, sonic would take 20 times as long for them.
func skipASCII(b []byte) []byte {
	le := binary.LittleEndian
	for len(b) > 32 && (le.Uint64(b)|le.Uint64(b[8:])|le.Uint64(b[16:])|le.Uint64(b[24:]))&0x8080808080808080 == 0 {
		b = b[32:]
	}
	return b
}

// PieceEnd returns how much of b one call may read. It splits no valid character.
func PieceEnd(b []byte) int {
	n := min(len(b), MaxBytes)
	for n < len(b) && n > MaxBytes-utf8.UTFMax && !utf8.RuneStart(b[n]) {
		n--
	}
	return n
}
