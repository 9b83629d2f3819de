package adapter

import (
	"bytes"
	"os"
)

// maxTailBytes is how much of a transcript's end is read at a time. What lies before
// is skipped, so a long file cannot hold up the worker.
const maxTailBytes = 8 << 20

// tailFile implements hooks.Options.Tail. A file that cannot be read has no lines,
// and one that has shrunk continues at its end.
func tailFile(path string, from int64, read func(line []byte) bool) (next int64) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() { // opening a pipe would block
		return from
	}
	size := info.Size()
	if size <= from {
		return size
	}
	file, err := os.Open(path)
	if err != nil {
		return from
	}
	defer func() { _ = file.Close() }() // read-only
	next = max(from, size-maxTailBytes)
	text := make([]byte, size-next)
	if _, err := file.ReadAt(text, next); err != nil {
		return from
	}
	for line := range bytes.Lines(text) {
		if !bytes.HasSuffix(line, []byte("\n")) || !read(line) {
			break
		}
		next += int64(len(line))
	}
	return next
}
