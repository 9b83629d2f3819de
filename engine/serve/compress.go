package serve

import (
	"github.com/sluice-relay/sluice/codec/deflate"
	"github.com/sluice-relay/sluice/engine/fanout"
)

// Compress returns the server's compression policy.
func (w *Worker) Compress() fanout.Compress { return w.cfg.Compress }

// Compressor returns the loop's compressor.
func (w *Worker) Compressor() *deflate.Compressor { return &w.compressor }

// CountSaved adds to Stats.SavedSentBytes. It is for compressed output that the
// fan-out set does not count.
func (w *Worker) CountSaved(bytes int) { w.stats.SavedSentBytes += int64(max(bytes, 0)) }

// Compression returns the kind of compressed output that the peer can receive.
func (p *Peer) Compression() deflate.Mode {
	if s := p.c.socket; s != nil {
		return s.mode
	}
	return deflate.None
}
