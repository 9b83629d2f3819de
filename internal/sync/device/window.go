package device

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
)

const (
	// A window allows firstTransfers at first, and at most maxTransfers. Each
	// needs a connection.
	firstTransfers, maxTransfers = 8, 32
	// maxBatches bounds the pushes in transit, and likewise the pages.
	maxBatches = 8
	// maxWindowBytes is twice what a line of 100 Mbit/s and 150 ms holds. More
	// only causes losses there.
	maxWindowBytes = 4 << 20
	// firstUploadWindow is small, because buffers hide an upload's progress (see
	// uplink). A download that makes progress does not time out.
	firstUploadWindow   = firstUploadBytes / uploadGrowth
	firstDownloadWindow = 4 * maxSealedBytes
	// A transfer should take targetTrips round trips, or minTarget on a near line.
	// A new connection needs seven for its handshakes and a chunk's slow start.
	targetTrips = 8
	minTarget   = 500 * time.Millisecond
	// chunkTime is added to the target of a full chunk, and a share of it for a
	// smaller one. A lossy line of a few Mbit/s is full only with several in transit.
	chunkTime = time.Second
)

// window limits the requests for chunks that are in transit in one direction
// (D43, R4270). Too few leave a far line idle. Too many only queue up on a slow
// one, in front of everything else that uses it. The time that a transfer takes
// tells the two apart, so each one that ends resizes the window by its own share:
//
//	within the target  add bytes and a transfer, if others wait for them
//	over the target    take away the bytes that were late, and a transfer
//
// Any goroutine may use a window.
type window struct {
	firstBytes int // immutable

	mu sync.Mutex
	// Guarded by mu.
	bytes, transfers int           // the limits
	narrowed         time.Time     // when the relay last refused a connection
	probing          bool          // no chunk has arrived yet
	roundTrip        time.Duration // the shortest seen; 0 if unknown
	lastUsed         time.Time
	used, running    int // bytes and transfers in transit
	waiting          []*turn
}

// turn is a transfer that waits for room.
type turn struct {
	size  int
	start chan struct{} // closed when it is counted as running
}

// run calls transfer, which moves size bytes, once the window has room for it.
// A nil window always has.
func (w *window) run(ctx context.Context, size int, transfer func() error) error {
	if w == nil {
		return transfer()
	}
	t := w.enqueue(size)
	select {
	case <-t.start:
	case <-ctx.Done():
		w.leave(t)
		return context.Cause(ctx)
	}
	defer w.leave(t)
	began := time.Now()
	err := transfer()
	if _, absent := refused(err, http.StatusNotFound); err == nil || (absent && size == 0) {
		w.resize(size, time.Since(began))
	}
	return err
}

func (w *window) enqueue(size int) *turn {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.touchLocked()
	t := &turn{size, make(chan struct{})}
	w.waiting = append(w.waiting, t)
	w.admitLocked()
	return t
}

// touchLocked starts over if the window was idle for long: the network may have
// changed.
func (w *window) touchLocked() {
	if w.running == 0 && time.Since(w.lastUsed) > speedLifetime {
		w.bytes = w.firstBytes
		w.transfers = firstTransfers
		w.probing = true
		w.roundTrip = 0
		w.lastUsed = time.Now()
	}
}

// admitLocked starts the transfers that fit. One that is larger than the window
// starts when no bytes are in transit, and none starts behind it. Lookups, which
// have no size, do not keep an empty line waiting.
func (w *window) admitLocked() {
	for len(w.waiting) > 0 && w.running < w.transfers {
		i := 0
		if w.used == 0 {
			i = max(slices.IndexFunc(w.waiting, func(t *turn) bool { return t.size > 0 }), 0)
		}
		t := w.waiting[i]
		if w.used > 0 && !w.fitsLocked(t) {
			return
		}
		w.waiting = slices.Delete(w.waiting, i, i+1)
		w.running++
		w.used += t.size
		close(t.start)
	}
}

func (w *window) fitsLocked(t *turn) bool { return w.used < w.bytes && t.size <= w.bytes }

// leave removes a transfer, whether it waits or runs.
func (w *window) leave(t *turn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if i := slices.Index(w.waiting, t); i >= 0 {
		w.waiting = slices.Delete(w.waiting, i, i+1)
	} else {
		w.running--
		w.used -= t.size
	}
	w.lastUsed = time.Now()
	w.admitLocked()
}

// resize takes the time of a successful transfer that still counts as running.
func (w *window) resize(size int, took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	target := w.targetLocked() + chunkTime*time.Duration(size)/synccrypt.ChunkBytes
	inTime := int(float64(size) * min(float64(target)/float64(max(took, 1)), uploadGrowth))
	first := w.probing
	w.probing = first && size == 0
	if took > target {
		if size > 0 {
			w.bytes = max(min(w.bytes, w.used)-size+inTime, 1)
		}
		w.transfers = max(w.transfers-1, 1)
		return
	}
	if len(w.waiting) == 0 {
		return
	}
	if w.running >= w.transfers && time.Since(w.narrowed) > speedLifetime {
		w.transfers = min(w.transfers+1, maxTransfers)
	}
	if first {
		inTime = uploadGrowth * size // its time is mostly TCP's slow start
	}
	if size > 0 && !w.fitsLocked(w.waiting[0]) {
		w.bytes = min(max(w.bytes, size)-size+inTime, maxWindowBytes)
	}
}

func (w *window) targetLocked() time.Duration {
	return min(max(targetTrips*w.roundTrip, minTarget), uploadTarget)
}

// batches returns how many pushes or pages to keep in transit, given the time
// that one took as one of n. They do not pass through the window, where a row
// would wait behind files, but they have its target.
func (w *window) batches(n int, took time.Duration) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.narrowed) <= speedLifetime {
		return 1
	}
	target := w.targetLocked()
	inTime := int(min(time.Duration(n)*target/max(took, 1), maxBatches))
	if took <= target {
		return max(inTime, maxBatches/2) // new connections should do their slow starts together
	}
	return max(inTime, 1)
}

// measured takes the time from a request without a body to its response.
func (w *window) measured(roundTrip time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.touchLocked()
	if w.roundTrip == 0 || roundTrip < w.roundTrip {
		w.roundTrip = roundTrip
	}
}

// narrow takes a transfer away, and adds none for a while, because the relay has
// refused a connection.
func (w *window) narrow() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.transfers = max(min(w.transfers-1, w.running), 1)
	w.narrowed = time.Now()
}
