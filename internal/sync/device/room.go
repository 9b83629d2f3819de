package device

import (
	"math"

	"github.com/sluice-relay/sluice/codec/synccrypt"
)

// room keeps the files of one delivery from sharing the last of a quota, where they
// might all stay incomplete (R4275). One goroutine uses it.
type room struct {
	r       *remote
	begun   bool  // a file was added to the pool
	divided bool  // a file has several chunks, so it can stay incomplete
	known   bool  // the relay has reported its quota
	left    int64 // bytes, once all files that were added are stored
}

// shares counts a file that is about to be added to a pool, and reports whether it
// may run beside the earlier ones. When that first matters, it waits for them and
// asks the relay: the stored account may be old, and a new owner has none.
func (o *room) shares(p *pool, m *synccrypt.Manifest) bool {
	if len(m.Chunks) == 0 {
		return true
	}
	first := !o.begun
	o.begun = true
	o.divided = o.divided || len(m.Chunks) > 1
	if first || !o.divided {
		return true
	}
	if !o.known {
		p.wait()
		a, err := o.r.status(p.ctx)
		if err != nil {
			return false // the upload meets any error that matters
		}
		o.known = true
		o.left = math.MaxInt64
		if a.QuotaBytes > 0 {
			o.left = a.QuotaBytes - a.UsedBytes
		}
	}
	for _, chunk := range m.Chunks {
		o.left -= chunk.Size
	}
	return o.left >= 0
}
