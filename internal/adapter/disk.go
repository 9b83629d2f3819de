package adapter

import (
	"cmp"
	"fmt"
	"os"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// diskProbeBytes is room for the files of a start, or for a long question.
const diskProbeBytes = 64 << 10

// CheckDisk returns an error if the disk of the state directory is full. The adapter's log
// cannot tell, because it is on that disk. Only a write also finds a quota, or a lack of inodes.
func CheckDisk(dir string) error {
	probe, err := os.CreateTemp(dir, ".probe-")
	if err == nil {
		_, err = probe.Write(make([]byte, diskProbeBytes))
		err = cmp.Or(err, probe.Close())
		_ = platform.Remove(probe.Name())
	}
	if platform.IsDiskFull(err) {
		return fmt.Errorf("the disk of %s is full, or your quota on it", dir)
	}
	return nil
}
