package history

import "time"

const (
	// On a fast disk, a part of a save ends after partItems or partBytes. A catalog writes it
	// between two commits.
	partItems = 96
	partBytes = 256 << 10
	// partWork is about the time in which such a part is encoded and written.
	partWork = 3 * time.Millisecond
	// maxPartGrowth bounds a part on a disk that stalls.
	maxPartGrowth = 7
)

// partSize is the size of the parts of one save. The zero value is the smallest.
//
// A catalog syncs each part to disk, so small parts on a slow disk would leave the CPU idle. A
// part therefore grows until its work takes about as long as its wait for the disk. It stays
// small if a batch was applied since the previous part: commits then use the CPU, and larger
// parts would delay them and the questions in them.
//
// The shortest wait counts. A larger part takes longer to sync, and must not make the next
// one larger still.
type partSize struct {
	measured bool
	wait     time.Duration
}

// noteWait takes the time for which a part has waited for the disk.
func (s *partSize) noteWait(wait time.Duration) {
	if !s.measured || wait < s.wait {
		s.measured, s.wait = true, wait
	}
}

// hasRoom reports whether a part with so many items and bytes takes another item.
func (s partSize) hasRoom(items, bytes int) bool {
	scale := 1 + int(min(s.wait/partWork, maxPartGrowth))
	return items < scale*partItems && bytes < scale*partBytes
}
