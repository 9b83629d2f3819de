//go:build linux

package load

import (
	"bytes"
	"slices"
)

// A gzip header starts with gzipMagic. No block does, because its type would be the reserved one.
var gzipMagic = []byte{0x1f, 0x8b}

// gzipChunk finds the events in one chunk of a compressed event stream. The relay sends
// the header as a chunk of its own, and each later chunk holds whole events (R721).
// A chunk that refers to an earlier one is an error.
func (f *found) gzipChunk(chunk []byte) error {
	if bytes.HasPrefix(chunk, gzipMagic) {
		return nil
	}
	z := &f.inflater
	if numbers, ok := z.chunks[string(chunk)]; ok {
		f.numbers = append(f.numbers, numbers...)
		return nil
	}
	z.blocks = append(z.blocks[:0], chunk...)
	z.blocks = append(z.blocks, finalBlock...)
	text, err := z.run(z.blocks, nil)
	if err != nil {
		return err
	}
	first := len(f.numbers)
	corrupt := f.corrupt
	f.markers(text)
	isShared := len(chunk) < len(text) // the relay compresses only for many consumers
	if isShared && f.corrupt == corrupt {
		z.remember(chunk, f.numbers[first:])
	}
	return nil
}

func (z *inflater) remember(chunk []byte, numbers []int64) {
	if z.chunks == nil || len(z.chunks) == maxKnown {
		z.chunks = map[string][]int64{}
	}
	z.chunks[string(chunk)] = slices.Clone(numbers)
}

// gzipPiece takes the next piece of a chunk that straddles reads.
func (p *parser) gzipPiece(piece []byte, out *found) error {
	if err := p.takeCompressed(piece); err != nil || p.left > 0 {
		return err
	}
	chunk := p.deflated.message
	p.deflated.message = chunk[:0]
	return out.gzipChunk(chunk)
}
