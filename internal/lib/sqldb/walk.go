package sqldb

import (
	"context"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// This file reads ahead for a walk: a command that visits every page in use, such as a backup.

const (
	// maxLeadBytes bounds how far readBackwards is ahead of integrity_check. It is well below
	// the cache's size, because a relay beside the command may take most of the memory.
	maxLeadBytes = 256 << 20
	// pacePeriod is the time between two looks at a walk's progress. At 1 GB/s, that is 5 MB.
	pacePeriod = 5 * time.Millisecond
)

// ReadAllAhead has the kernel read the connection's file in order, before a walk (R4550). Call it
// outside a transaction, so that a relay's WAL can restart meanwhile. If the cache cannot hold
// the file, it takes the end, where an integrity check begins.
//
// A walk may be one statement, without the steps by which a ReadAhead learns that the file is
// cold. It needs none, because advice for a cached page costs little beside visiting it.
func (c *Conn) ReadAllAhead(ctx context.Context) {
	if path, ok := c.fileToWalk(); ok {
		readFile(ctx, path, Size(path), cacheRoom())
	}
}

// ReadStartAhead is ReadAllAhead for a walk that begins with the first rows.
func (c *Conn) ReadStartAhead(ctx context.Context) {
	if path, ok := c.fileToWalk(); ok {
		readStart(ctx, path, cacheRoom())
	}
}

// readStart brings up to room bytes from a file's start into the kernel's cache.
func readStart(ctx context.Context, path string, room int64) {
	readFile(ctx, path, min(Size(path), room), room)
}

// fileToWalk returns the connection's file, and whether reading it ahead pays. It may not,
// because a file never shrinks, and a walk skips its free pages. The walk reports any error.
func (c *Conn) fileToWalk() (path string, pays bool) {
	const query = `SELECT file, (page_count - freelist_count) * page_size
		FROM pragma_database_list, pragma_page_count, pragma_freelist_count, pragma_page_size WHERE name = 'main'`
	var used int64
	err := c.Row(query, nil, &path, &used)
	return path, err == nil && used >= Size(path)/wholeShare
}

// leadIntegrityCheck reads ahead of an integrity_check that is about to begin, until stop is
// called (R4551). It serves a file that the cache cannot hold.
//
// The check visits a table from its last row to its first, and the kernel reads ahead only
// forwards. Nobody but SQLite knows where the check is. But it reads each page once, so in a file
// that is mostly one table in order, it is as far from the end as the process has read. In any
// other file that guess is wrong, and costs one pass in order.
func (c *Conn) leadIntegrityCheck(ctx context.Context) (stop func()) {
	path, ok := c.fileToWalk()
	if !ok {
		return func() {}
	}
	began := platform.ReadBytes()
	lead := min(cacheRoom()/4, maxLeadBytes)
	allowed := func() int64 { return platform.ReadBytes() - began + lead }
	ctx, cancel := context.WithCancel(ctx)
	var reader sync.WaitGroup
	reader.Go(func() { readBackwards(ctx, path, allowed) })
	return func() {
		cancel()
		reader.Wait()
	}
}

// readBackwards brings a file into the kernel's cache from its end, but no more bytes than
// allowed returns at the time. It returns how many it has, at the file's start or when ctx ends.
func readBackwards(ctx context.Context, path string, allowed func() int64) int64 {
	f := openForAdvice(path)
	if f == nil {
		return 0
	}
	defer f.Close()
	size := Size(path)
	end := size
	for end > 0 && ctx.Err() == nil {
		at := max(end-adviceBytes, 0)
		if size-at > allowed() {
			time.Sleep(pacePeriod)
			continue
		}
		if platform.WillNeed(f, at, end-at) != nil {
			break
		}
		if end < size {
			awaitByte(f, end)
		}
		end = at
	}
	return size - end
}
