package fanout_test

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
)

// The tests' compressed wire is made of packets: 'Z', a length of 4 bytes, and
// deflate blocks. As on a real connection, all packets share the receiver's
// history, so one in the wrong place yields wrong text.
const (
	packetHead    = 5
	storeOverhead = packetHead + 5
	finalBlock    = "\x01\x00\x00\xff\xff"
)

func appendPacket(dst, blocks []byte) []byte {
	return append(binary.BigEndian.AppendUint32(append(dst, 'Z'), uint32(len(blocks))), blocks...)
}

// Level 2 is the fastest that finds matches in short frames.
var deflaters = sync.Pool{New: func() any { w, _ := flate.NewWriter(nil, 2); return w }}

// frameEncoder makes a packet of each frame, like permessage-deflate.
type frameEncoder struct{}

func (frameEncoder) Compress(dst, frames []byte, ends []uint32) []byte {
	var out bytes.Buffer
	w := deflaters.Get().(*flate.Writer)
	defer deflaters.Put(w)
	w.Reset(&out)
	start := uint32(0)
	for i, end := range ends {
		_, _ = w.Write(frames[start:end])
		_ = w.Flush()
		dst = appendPacket(dst, out.Next(out.Len()))
		start, ends[i] = end, uint32(len(dst))
	}
	return dst
}

// streamEncoder makes a packet of each unit, like gzip in HTTP chunks.
type streamEncoder struct{}

func (streamEncoder) Compress(dst, text []byte, _ []uint32) []byte {
	return frameEncoder{}.Compress(dst, text, []uint32{uint32(len(text))})
}

func (streamEncoder) Store(dst, text []byte) []byte {
	var blocks []byte
	for part := range slices.Chunk(text, 1<<16-1) {
		n := len(part)
		blocks = append(append(blocks, 0, byte(n), byte(n>>8), ^byte(n), ^byte(n>>8)), part...)
	}
	return appendPacket(dst, blocks)
}

// Sum is a polynomial hash, which depends on the order of the text.
func (streamEncoder) Sum(text []byte) fanout.Sum {
	s := fanout.Sum{Size: uint32(len(text)), Shift: 1}
	for _, c := range text {
		s.CRC, s.Shift = s.CRC*16777619+uint32(c), s.Shift*16777619
	}
	return s
}

func (streamEncoder) Join(a, b fanout.Sum) fanout.Sum {
	return fanout.Sum{CRC: a.CRC*b.Shift + b.CRC, Size: a.Size + b.Size}
}

var (
	inBatches = fanout.Coding{Encoder: frameEncoder{}}
	eachAlone = fanout.Coding{Encoder: frameEncoder{}, Alone: true}
	asStream  = fanout.Coding{Encoder: streamEncoder{}, Format: 1}
)

// inflate decodes the frames and packets of wire that begin before limit. It
// returns an incomplete one as rest.
func inflate(c fanout.Coding, wire []byte, limit int) (text, rest []byte, err error) {
	var history []byte
	r := flate.NewReader(strings.NewReader(""))
	for stop := len(wire) - limit; len(wire) > stop; {
		if wire[0] != 'Z' {
			if c.Encoder == asStream.Encoder {
				return nil, nil, fmt.Errorf("plain text in a stream: %.40q", wire)
			}
			n := bytes.IndexByte(wire, ']') + 1
			if n == 0 {
				break
			}
			text, wire = append(text, wire[:n]...), wire[n:]
			continue
		}
		if len(wire) < packetHead {
			break
		}
		n := packetHead + int(binary.BigEndian.Uint32(wire[1:]))
		if n > len(wire) {
			break
		}
		_ = r.(flate.Resetter).Reset(strings.NewReader(string(wire[packetHead:n])+finalBlock), history)
		part, err := io.ReadAll(r)
		if err != nil {
			return nil, nil, err
		}
		if !c.Alone {
			history = append(history, part...)
		}
		text, wire = append(text, part...), wire[n:]
	}
	return text, wire, nil
}

// received returns the complete frames that the peer has, and the bytes after them.
func (c *modelConn) received() (frames []simloop.Frame, rest []byte, err error) {
	wire := c.Socket.Received()
	text, rest, err := inflate(c.coding, wire, len(wire))
	if err != nil {
		return nil, nil, err
	}
	frames, partial, err := simloop.ParseFrames(text)
	return frames, append(partial, rest...), err
}

// textBefore returns the text of the frames and packets that begin before limit.
func (c *modelConn) textBefore(limit int) []byte {
	text, _, _ := inflate(c.coding, c.Socket.Received(), limit) // received reports errors
	return text
}

// checkSum compares the trailer of a stream with the text that its peer has.
func (c *modelConn) checkSum() error {
	if c.coding.Encoder != asStream.Encoder {
		return nil
	}
	want := streamEncoder{}.Sum(c.textBefore(len(c.Socket.Received())))
	if crc, size := c.Out.EndCoding(); crc != want.CRC || size != want.Size {
		return fmt.Errorf("trailer has sum %x of %d bytes, want %x of %d", crc, size, want.CRC, want.Size)
	}
	return nil
}
