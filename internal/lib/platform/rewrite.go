package platform

import (
	"io"
	"os"
)

// Rewrite writes the first size bytes of f again, so that the next sync covers them. Nobody
// may change them meanwhile.
//
// After a failed write to the disk, Linux keeps the pages readable, but takes them for
// written, so a second sync succeeds without them.
func Rewrite(f *os.File, size int64) error {
	_, err := io.Copy(io.NewOffsetWriter(f, 0), io.NewSectionReader(f, 0, size))
	return err
}
