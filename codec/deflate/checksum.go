package deflate

import (
	"encoding/binary"
	"hash/crc32"
)

// Sum is what a gzip trailer says about a text. The zero value is that of the
// empty text.
type Sum struct{ CRC, Size uint32 }

// Part is the Sum of a text, prepared for adding to the sums of many streams.
type Part struct {
	Sum
	Shift uint32 // x^(8*Size) modulo the CRC's polynomial
}

// PartOf reads text once.
func PartOf(text []byte) Part {
	const one, x8 = 1 << 31, 1 << 23 // bits are in reverse order
	p := Part{Sum{crc32.ChecksumIEEE(text), uint32(len(text))}, one}
	for n, power := len(text), uint32(x8); n > 0; n, power = n>>1, multiply(power, power) {
		if n&1 != 0 {
			p.Shift = multiply(p.Shift, power)
		}
	}
	return p
}

// Add returns the sum of s's text followed by p's, in constant time.
func (s Sum) Add(p Part) Sum { return Sum{multiply(p.Shift, s.CRC) ^ p.CRC, s.Size + p.Size} }

// multiply returns a*b modulo the CRC's polynomial.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b & -(a >> 31)
		b = b>>1 ^ crc32.IEEE&-(b&1)
	}
	return product
}

// AppendEnd appends the last block and the trailer of a gzip stream.
func AppendEnd(dst []byte, s Sum) []byte {
	dst = binary.LittleEndian.AppendUint32(append(dst, FinalBlock...), s.CRC)
	return binary.LittleEndian.AppendUint32(dst, s.Size)
}
