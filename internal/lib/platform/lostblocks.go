package platform

import (
	"errors"
	"io"
	"os"
	"syscall"
)

// blockBytes is the unit in which a failed read is examined. No page of the cache is smaller.
const blockBytes = 4096

// ZeroLost reads a file that may have lost blocks: the disk has failed their first write, and
// the kernel has dropped them from its cache. Most file systems return zeros for those. Some
// versions of ext4 return EIO until the volume is mounted again, and ZeroLost returns zeros
// there too. The failure of a block that is on the disk stays an error, because it may pass.
type ZeroLost struct{ File *os.File }

// ReadAt implements io.ReaderAt.
func (z ZeroLost) ReadAt(p []byte, offset int64) (n int, err error) {
	n, err = z.File.ReadAt(p, offset)
	if !errors.Is(err, syscall.EIO) {
		return n, err
	}
	for n < len(p) {
		at := offset + int64(n)
		rest := min(blockBytes-int(at%blockBytes), len(p)-n)
		read, _, err := readBlock(z.File, p[n:][:rest], at)
		n += read
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// FirstLost reads up to limit bytes of f, and returns the offset of the first lost block that
// cannot be read (see ZeroLost). It returns the error of any other block.
func FirstLost(f *os.File, limit int64) (offset int64, found bool, err error) {
	block := make([]byte, blockBytes)
	for ; offset < limit && err == nil; offset += blockBytes {
		if _, found, err = readBlock(f, block, offset); found {
			return offset, true, nil
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return 0, false, err
}

// readBlock is ReadAt within one block. If that is lost, it reads zeros.
func readBlock(f *os.File, p []byte, offset int64) (n int, isLost bool, err error) {
	n, err = f.ReadAt(p, offset)
	if !errors.Is(err, syscall.EIO) {
		return n, false, err
	}
	if !isUnwritten(f, offset) {
		// The cache reads several blocks at once, and fails if one of them is lost. It keeps
		// the others, so a second read of one of those succeeds.
		n, err = f.ReadAt(p, offset)
		return n, false, err
	}
	info, err := f.Stat()
	if err != nil {
		return 0, false, err
	}
	n = int(min(int64(len(p)), max(info.Size()-offset, 0)))
	clear(p[:n])
	if n < len(p) {
		return n, true, io.EOF
	}
	return n, true, nil
}
