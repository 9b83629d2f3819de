package serve

import (
	"github.com/sluice-relay/sluice/codec/deflate"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/fanout"
)

// Compress returns the server's compression policy.
func (w *Worker) Compress() fanout.Compress { return w.cfg.Compress }

// Compressor returns the loop's compressor.
func (w *Worker) Compressor() *deflate.Compressor { return &w.compressor }

// CountSaved adds to Stats.SavedSentBytes. It is for compressed output that the
// fan-out set does not count.
func (w *Worker) CountSaved(bytes int) { w.stats.SavedSentBytes += int64(max(bytes, 0)) }

// Compression returns the kind of compressed output that the peer can receive. Inside the
// begin of [Exchange.StreamGzip] it still returns deflate.None, because compression starts
// when begin has returned.
func (p *Peer) Compression() deflate.Mode {
	if s := p.c.socket; s != nil {
		return s.mode
	}
	if p.c.out.EncodesStream() {
		return deflate.Gzip
	}
	return deflate.None
}

// StreamGzip is Stream for an HTTP/1.1 response whose fields announce gzip. The
// peer's frames, and the result of begin, are bare text. Inside begin, [Peer.Compression]
// still returns deflate.None.
func (x *Exchange) StreamGzip(fields []http1.Field, h StreamHandler, finite bool, begin func(*Peer) []byte) *Peer {
	var first []byte
	p := x.Stream(fields, h, finite, func(p *Peer) []byte {
		p.chunked = false // the output makes the chunks
		first = begin(p)
		return gzipHeader
	})
	if p != nil && !p.gone {
		p.compressStream()
		p.Send(first)
	}
	return p
}

var gzipHeader = http1.AppendChunk(nil, []byte(deflate.GzipHeader))

// endGzip queues the trailer and the last chunk. Later output is sent as it is.
func (p *Peer) endGzip() {
	crc, size := p.c.out.EndCoding()
	end := http1.AppendChunk(nil, deflate.AppendEnd(nil, deflate.Sum{CRC: crc, Size: size}))
	p.c.out.Send(append(end, lastChunk...))
}
