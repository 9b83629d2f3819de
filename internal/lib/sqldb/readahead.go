package sqldb

import (
	"context"
	"os"
	"sync"
	"sync/atomic"

	"modernc.org/sqlite"

	"github.com/sluice-relay/sluice/internal/lib/memory"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const (
	// A scattered MB takes about 200 requests, a few at a time. On a cloud's volume that is
	// about 80 ms, and a MB in order takes 8 ms. So reading the whole file pays for a task that
	// has yet to fetch 1/wholeShare of it.
	wholeShare = 10
	// A task that announces nothing is expected to go on once it has fetched 1/blindShare.
	blindShare = 20
	// Reading a large file in vain would take minutes, so it takes an announced 1/largeShare.
	largeFileBytes = 2 << 30
	largeShare     = 4
	// A task shows how cold the file is by fetching 1/sampleShare of it, a page for each MB.
	sampleShare = 256
	// Rows share their pages with others, so a task may fetch more than it uses. A sample that
	// shows more than this has probably included other reads.
	maxFetchRate = 2
	// adviceBytes is the most that the kernel reads in one piece.
	adviceBytes = 2 << 20
)

// ReadAhead speeds up a task that reads much of a cold database, such as a start. SQLite reuses
// freed pages in any order, so in an old file nearly every page costs a request to the disk,
// and nobody but SQLite knows which page comes next. The remedy is to have the kernel read the
// whole file in order, once, as soon as that is cheaper than going on (SQLDB-8).
//
// The task calls Step between its reads. Whether the file is cold shows in what the process
// fetches from the disk, so a task that finds its pages in the cache never reads ahead.
//
// Any goroutine may call any method.
type ReadAhead struct {
	// Immutable after construction.
	size    int64
	fetched func() int64
	read    func(context.Context) (isWhole bool)

	// Atomic.
	ended, cold atomic.Bool

	mu sync.Mutex // held while reading ahead, so that the task's other reads wait for the cache
	// Guarded by mu.
	began    int64 // what fetched returned at first
	sampled  int64 // what it returned at Expect
	expected int64
	used     int64 // since Expect
	done     bool  // the file was read ahead
}

// NewReadAhead begins to watch a task on the database at path. It holds no descriptor.
func NewReadAhead(path string) *ReadAhead {
	a := &ReadAhead{size: Size(path), fetched: platform.FetchedBytes}
	a.read = func(ctx context.Context) bool { return readFile(ctx, path, a.size, cacheRoom()) == a.size }
	a.began = a.fetched()
	a.sampled = a.began
	return a
}

// Expect announces that the task is about to read a share of the file, from 0 to 1. Without
// that, the file is read ahead only after the task has paid for much of it page by page.
func (a *ReadAhead) Expect(share float64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.expected = int64(share * float64(a.size))
	a.sampled = a.fetched()
	a.used = 0
}

// Step notes that the task has read some bytes of rows. If the time has come, it reads ahead,
// and returns when that is done or ctx has ended. After End it costs an atomic load.
func (a *ReadAhead) Step(ctx context.Context, usedBytes int) {
	if a.ended.Load() {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.done {
		return
	}
	a.used += int64(usedBytes)
	fetched := a.fetched()
	if fetched-a.sampled <= a.size/sampleShare {
		return
	}
	a.done = a.paysLocked(fetched)
	isCached := a.done && a.read(ctx)
	a.cold.Store(!isCached)
}

// paysLocked reports whether the task is better off with the whole file.
func (a *ReadAhead) paysLocked(fetched int64) bool {
	rate := min(float64(fetched-a.sampled)/float64(max(a.used, 1)), maxFetchRate)
	toFetch := int64(rate * float64(a.expected-a.used))
	spent := fetched - a.began
	switch {
	case a.size > largeFileBytes:
		return toFetch >= a.size/largeShare
	case a.expected == 0:
		return spent >= a.size/blindShare
	}
	// A task that is nearly done would pay twice, so what it has spent counts only if that
	// shows its announcement to be far too low.
	return toFetch >= a.size/wholeShare || spent >= 2*a.size/wholeShare
}

// IsCold reports whether the task still waits for the disk page by page. Several reads at a
// time then help it.
func (a *ReadAhead) IsCold() bool { return a.cold.Load() && !a.ended.Load() }

// End says that the task is over.
func (a *ReadAhead) End() { a.ended.Store(true) }

// cacheRoom returns how much of a file is worth reading ahead. More would push its own
// beginning out of the cache.
func cacheRoom() int64 {
	room := platform.MachineBytes()
	if limit := memory.ContainerLimit(); limit > 0 {
		room = min(room, limit)
	}
	return room / 4 * 3
}

// readFile brings up to room bytes of a file into the kernel's cache, and returns how many it
// has. It takes the file's end, where a young file has its latest rows. An error only ends
// it: SQLite reports what concerns the pages that it needs.
func readFile(ctx context.Context, path string, size, room int64) int64 {
	f := openForAdvice(path)
	if f == nil {
		return 0
	}
	defer f.Close()
	from := max(size-room, 0)
	for at := from; at < size; at += adviceBytes {
		if ctx.Err() != nil || platform.WillNeed(f, at, min(adviceBytes, size-at)) != nil {
			return at - from
		}
		if at > from {
			awaitByte(f, at-1)
		}
	}
	return size - from
}

// openForAdvice opens a database for reading ahead, or returns nil.
func openForAdvice(path string) *os.File {
	if !sqlite.OFDLockingEnabled() { // closing the descriptor would release SQLite's locks
		return nil
	}
	f, _ := os.Open(path)
	return f
}

// awaitByte waits until the disk has delivered a byte of the previous advice. The kernel cannot
// take back a page that the disk has yet to fill, so too many of them would get the process
// killed under a memory limit.
func awaitByte(f *os.File, offset int64) { _, _ = f.ReadAt(make([]byte, 1), offset) }
