package platform

import (
	"io"
	"os"
)

// Rewrite writes the first size bytes of f again, so that the next sync covers them. Nobody
// may change them meanwhile.
//
// After a failed write to the disk, Linux keeps the pages readable, but takes them for
// written, so a second sync succeeds without them. It may also drop them, and Rewrite cannot
// tell: a caller that must not lose them needs a checksum or a copy of its own.
func Rewrite(f *os.File, size int64) error {
	_, err := io.Copy(io.NewOffsetWriter(f, 0), io.NewSectionReader(ZeroLost{f}, 0, size))
	return err
}
