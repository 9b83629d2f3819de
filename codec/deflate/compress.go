package deflate

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/klauspost/compress/flate"

	"github.com/sluice-relay/sluice/codec/wsframe"
)

const (
	// GzipHeader starts a gzip stream.
	GzipHeader = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"
	// FinalBlock is an empty last block. In a gzip stream the trailer follows it.
	FinalBlock = "\x01" + flushTail

	// flushTail ends every flush. Messages omit it (RFC 7692, section 7.2.1).
	flushTail = "\x00\x00\xff\xff"
	// keepBytes is the largest buffer that is kept for reuse.
	keepBytes = 256 << 10
)

// Compressor makes compressed batches. The zero value is ready and allocates
// about 0.8 MB at its first use, so keep one per loop. It is not safe for
// concurrent use.
type Compressor struct {
	writer *flate.Writer
	out    bytes.Buffer
}

// AppendFrame appends one frame, compressed on its own, or unchanged if that is
// no longer.
func (c *Compressor) AppendFrame(dst, frame []byte) []byte {
	c.Reset()
	from := len(dst)
	if dst, _ = c.AppendNext(dst, frame); len(dst)-from >= len(frame) {
		return append(dst[:from], frame...)
	}
	return dst
}

// Reset starts a batch for AppendNext.
func (c *Compressor) Reset() {
	if c.writer == nil {
		c.writer, _ = flate.NewWriter(&c.out, flate.BestSpeed) // the level is valid
	}
	c.writer.Reset(&c.out)
}

// AppendNext appends the first of frames, a run of whole unmasked WebSocket
// frames, to the batch that Reset started, and returns the other frames. A
// control frame stays as it is.
func (c *Compressor) AppendNext(dst, frames []byte) (out, rest []byte) {
	op, payload, rest := wsframe.Cut(frames)
	if op.IsControl() {
		return append(dst, frames[:len(frames)-len(rest)]...), rest
	}
	blocks := c.compress(payload)
	return wsframe.AppendCompressed(dst, op, blocks[:len(blocks)-len(flushTail)]), rest
}

// AppendBlocks appends text as one compressed batch of a gzip stream.
func (c *Compressor) AppendBlocks(dst, text []byte) []byte {
	c.Reset()
	return append(dst, c.compress(text)...)
}

// compress returns the flushed blocks of p, which are valid until the next call.
func (c *Compressor) compress(p []byte) []byte {
	c.out.Reset()
	_, _ = c.writer.Write(p) // writing to memory cannot fail
	_ = c.writer.Flush()
	blocks := c.out.Bytes()
	if c.out.Cap() > keepBytes {
		c.out = bytes.Buffer{}
	}
	return blocks
}

// AppendStored appends text as uncompressed blocks, for use between the batches
// of a gzip stream (RFC 1951, section 3.2.4). An empty block follows, without
// which Go's inflater withholds the text.
func AppendStored(dst, text []byte) []byte {
	for len(text) > 0 {
		n := min(len(text), math.MaxUint16)
		dst = binary.LittleEndian.AppendUint16(append(dst, 0), uint16(n))
		dst = binary.LittleEndian.AppendUint16(dst, ^uint16(n))
		dst, text = append(dst, text[:n]...), text[n:]
	}
	return append(dst, "\x00"+flushTail...)
}
