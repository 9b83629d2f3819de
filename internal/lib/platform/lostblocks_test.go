package platform

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/thinvolume"
)

// Covers R3970 and R3974. The sizes vary, because the cache may keep the last block that is on
// the disk in one piece with lost ones.
func TestLostBlocksReadAsZeros(t *testing.T) {
	thinvolume.Run(t, func(v *thinvolume.Volume) {
		const lostBytes = 20*blockBytes + 100
		for _, blocks := range []int{1, 18, 35, 301} {
			path := filepath.Join(v.Dir, fmt.Sprint(blocks))
			f, err := os.Create(path)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			kept := bytes.Repeat([]byte("k"), blocks*blockBytes)
			_, _ = f.Write(kept) // the comparison shows a failure
			v.Evict(path)
			v.Failing(func() {
				_, _ = f.Write(bytes.Repeat([]byte("l"), lostBytes))
				v.Evict(path)
			})
			// In these steps, those of a repair, the read across the edge fails as a whole.
			frame := make([]byte, blockBytes+24)
			for at := int64(32); at < int64(len(kept)); at += int64(len(frame)) {
				if _, err := (ZeroLost{f}).ReadAt(frame, at); err != nil {
					t.Fatalf("%d blocks: at %d: %v", blocks, at, err)
				}
				if bytes.IndexByte(frame, 0) < 0 {
					_, _ = f.WriteAt(frame, at)
				}
			}
			v.Evict(path)
			got, err := io.ReadAll(io.NewSectionReader(ZeroLost{f}, 0, math.MaxInt64))
			if err != nil || !bytes.Equal(got, append(kept, make([]byte, lostBytes)...)) {
				t.Errorf("%d blocks: read %d bytes that differ; error: %v", blocks, len(got), err)
			}
			v.Evict(path)
			// Other kernels return the zeros themselves.
			if at, found, err := FirstLost(f, math.MaxInt64); err != nil || (found && at != int64(len(kept))) {
				t.Errorf("%d blocks: the first lost one is at %d; error: %v", blocks, at, err)
			}
		}
	})
}
