package serve

import (
	"github.com/sluice-relay/sluice/codec/deflate"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/fanout"
)

// Values of fanout.Coding.Format.
const (
	formatSocket = iota
	formatGzipChunks
)

// compressSocket lets a WebSocket's subscriptions deliver compressed events.
func (p *Peer) compressSocket(mode deflate.Mode) {
	if w := p.c.w; mode != deflate.None {
		p.member.SetCoding(fanout.Coding{
			Format: formatSocket, Alone: mode == deflate.Alone,
			MinMembers: w.Compress().MinMembers(), Encoder: socketEncoder{w.Compressor()},
		})
	}
}

// compressStream makes the output turn bare text into HTTP chunks of gzip blocks,
// until fanout.Output.EndCoding.
func (p *Peer) compressStream() {
	w := p.c.w
	p.member.SetCoding(fanout.Coding{
		Format: formatGzipChunks, MinMembers: w.Compress().MinMembers(), Encoder: gzipEncoder{w.Compressor()},
	})
}

// socketEncoder implements fanout.Encoder for permessage-deflate.
type socketEncoder struct{ z *deflate.Compressor }

func (e socketEncoder) Compress(dst, frames []byte, ends []uint32) []byte {
	if len(ends) == 1 {
		dst = e.z.AppendFrame(dst, frames)
		ends[0] = uint32(len(dst))
		return dst
	}
	e.z.Reset()
	for i := range ends {
		dst, frames = e.z.AppendNext(dst, frames)
		ends[i] = uint32(len(dst))
	}
	return dst
}

// gzipEncoder implements fanout.StreamEncoder. Each unit is one HTTP chunk.
type gzipEncoder struct{ z *deflate.Compressor }

func (e gzipEncoder) Compress(dst, text []byte, _ []uint32) []byte {
	return chunkFrom(e.z.AppendBlocks(dst, text), len(dst))
}

func (gzipEncoder) Store(dst, text []byte) []byte {
	return chunkFrom(deflate.AppendStored(dst, text), len(dst))
}

func (gzipEncoder) Sum(text []byte) fanout.Sum {
	p := deflate.PartOf(text)
	return fanout.Sum{CRC: p.CRC, Size: p.Size, Shift: p.Shift}
}

func (gzipEncoder) Join(a, b fanout.Sum) fanout.Sum {
	part := deflate.Part{Sum: deflate.Sum{CRC: b.CRC, Size: b.Size}, Shift: b.Shift}
	s := deflate.Sum{CRC: a.CRC, Size: a.Size}.Add(part)
	return fanout.Sum{CRC: s.CRC, Size: s.Size}
}

// chunkFrom turns b[start:] into an HTTP chunk.
func chunkFrom(b []byte, start int) []byte {
	n := len(b) - start
	if n == 0 {
		return b
	}
	// Move the data to the end, which leaves room for the chunk's size before it.
	b = append(b, make([]byte, http1.ChunkOverhead(n))...)
	data := b[len(b)-n:]
	copy(data, b[start:])
	return http1.AppendChunk(b[:start], data)
}
