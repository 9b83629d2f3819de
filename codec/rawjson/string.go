package rawjson

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"unicode/utf8"
)

// Eight copies of one byte.
const (
	eachLow   = 0x0101010101010101
	eachHigh  = 0x80 * eachLow
	eachQuote = '"' * eachLow
	eachSlash = '\\' * eachLow
)

// Marks has the high bit set in the lowest byte of w that is a quote or a
// backslash, and is 0 when there is none. Bits above the lowest may be wrong.
func Marks(w uint64) uint64 {
	quote, slash := w^eachQuote, w^eachSlash
	return ((quote-eachLow)&^quote | (slash-eachLow)&^slash) & eachHigh
}

// specials is like Marks, but also flags control characters and non-ASCII bytes,
// and leaves the low bits arbitrary. Flipping bit 1 keeps the control
// characters below 0x20 and turns the quote into 0x20, so one subtraction finds
// both. A byte beyond ASCII has its high bit set in at least one difference.
func specials(w uint64) uint64 {
	return ((w ^ 2*eachLow) - 0x21*eachLow) | ((w ^ eachSlash) - eachLow)
}

// PlainEnd returns the offset of the first byte from i on that is not plain
// string content: see specials.
func PlainEnd(p []byte, i int) int {
	for {
		if i = skipWords(p, i); i >= len(p) || p[i] < ' ' || p[i] >= utf8.RuneSelf || p[i] == '"' || p[i] == '\\' {
			return i
		}
		i = skipBlocks(p, i+1)
	}
}

// skipWords skips plain string content, but no more than 32 bytes, and it may stop
// among the last seven of p. It is small enough to be inlined.
func skipWords(p []byte, i int) int {
	for last := min(i+24, len(p)-8); i <= last; i += 8 {
		if m := specials(binary.LittleEndian.Uint64(p[i:i+8])) & eachHigh; m != 0 {
			return i + bits.TrailingZeros64(m)>>3
		}
	}
	return i
}

// skipBlocks skips plain string content in whole blocks of 32 bytes.
func skipBlocks(p []byte, i int) int {
	for ; i+32 <= len(p); i += 32 {
		b := (*[32]byte)(p[i : i+32])
		m := specials(binary.LittleEndian.Uint64(b[:])) | specials(binary.LittleEndian.Uint64(b[8:])) |
			specials(binary.LittleEndian.Uint64(b[16:])) | specials(binary.LittleEndian.Uint64(b[24:]))
		if m&eachHigh != 0 {
			break
		}
	}
	return i
}

// StringEnd returns the offset after the string whose opening quote is at i, or
// len(p) if it is unterminated. It does not validate the string.
func StringEnd(p []byte, i int) int {
	// Most strings are short, and end before a call of IndexByte would pay off.
	i++
	for last := min(i+24, len(p)-8); i <= last; i += 8 {
		if m := Marks(binary.LittleEndian.Uint64(p[i:])); m != 0 {
			i += bits.TrailingZeros64(m) >> 3
			if p[i] == '"' {
				return i + 1
			}
			break
		}
	}
	for quotes := 1; ; quotes++ {
		n := bytes.IndexByte(p[i:], '"')
		if n < 0 {
			return len(p)
		}
		i += n
		slashes := i
		for p[slashes-1] == '\\' {
			slashes--
		}
		if (i-slashes)%2 == 0 {
			return i + 1
		}
		if quotes < manyQuotes {
			i++
		} else if n, ok := valueBytes(p[i:]); ok { // sonic takes the escaped quote for an opening one
			return i + n
		} else {
			i = min(i+maxSkipBytes, len(p))
		}
	}
}
