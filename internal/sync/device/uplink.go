package device

import (
	"sync"
	"time"
)

const (
	// firstUploadBytes is the limit while the speed is unknown. At minUploadRate
	// it arrives within the timeout of a push.
	firstUploadBytes = 60 << 10
	// uploadTarget is how long the bytes in transit should take to arrive. It is
	// well below the timeout of a request that waits behind them.
	uploadTarget = shortTime / 2
	// uploadGrowth bounds each step, because a throttled line may let a first
	// burst through at full speed.
	uploadGrowth = 4
	// speedLifetime is how long a measurement applies: the network may change.
	speedLifetime = time.Minute
)

// uplink limits the bytes in transit to a relay by the measured speed (D43).
// Buffers on the way accept an upload at once and hide its progress. If they hold
// too much, it or a request behind it times out, and the data is sent twice. Any
// goroutine may use it.
type uplink struct {
	mu sync.Mutex
	// Guarded by mu.
	bytes    int
	measured time.Time
}

// limit returns how many bytes to send before waiting for an answer.
func (u *uplink) limit() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.limitLocked()
}

func (u *uplink) limitLocked() int {
	if time.Since(u.measured) > speedLifetime {
		return firstUploadBytes
	}
	return u.bytes
}

// record measures an upload that the relay accepted. A small one shows only the
// latency and does not count.
func (u *uplink) record(size int, took time.Duration) {
	if size < firstUploadBytes/uploadGrowth {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	fits := int64(size) * int64(uploadTarget) / int64(max(took, 1))
	ceiling := max(uploadGrowth*size, u.limitLocked())
	u.bytes, u.measured = int(min(max(fits, firstUploadBytes), int64(ceiling))), time.Now()
}
