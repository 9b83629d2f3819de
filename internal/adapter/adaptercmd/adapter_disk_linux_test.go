package adaptercmd

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/smalldisk"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R4674.
func TestStatusNamesTheFullDisk(t *testing.T) {
	running, stopped := smalldisk.Mount(t, 1<<20), smalldisk.Mount(t, 1<<20)
	runAdapterIn(t, running)
	for _, dir := range []string{running, stopped} {
		for _, full := range []bool{false, true} {
			if full {
				testrelay.FillDisk(t, dir)
			}
			o := sluice.Run(t, nil, []string{envAdapterDir + "=" + dir}, "adapter", "status")
			if strings.Contains(o.Stdout+o.Stderr, "is full") != full {
				t.Errorf("full is %v: got %+v", full, o)
			}
		}
	}
}
