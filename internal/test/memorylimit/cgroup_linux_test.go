package memorylimit

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// newGroup returns the directory of a new cgroup with a limit and without swap, or skips.
func newGroup(t *testing.T, limitBytes int64) string {
	t.Helper()
	list, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Skipf("no cgroups: %v", err)
	}
	mount, limitFile, swapFile := "/sys/fs/cgroup", "memory.max", "memory.swap.max"
	_, own, _ := strings.Cut(string(list), "0::")
	if _, path, isFirstVersion := strings.Cut(string(list), ":memory:"); isFirstVersion {
		mount, limitFile, swapFile = "/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.swappiness"
		own = path
	}
	own, _, _ = strings.Cut(own, "\n")

	group := filepath.Join(mount, own, "sluice-test-"+rand.Text())
	if err := os.Mkdir(group, 0o755); err != nil {
		t.Skipf("cannot make a cgroup: %v", err)
	}
	t.Cleanup(func() { poll.NoError(t, func() error { return os.Remove(group) }) })
	if _, err := os.Stat(filepath.Join(group, limitFile)); err != nil {
		t.Skipf("a new cgroup gets no memory controller: %v", err)
	}
	fixture.NoError(t, os.WriteFile(filepath.Join(group, limitFile), strconv.AppendInt(nil, limitBytes, 10), 0o644))
	_ = os.WriteFile(filepath.Join(group, swapFile), []byte("0"), 0o644) // missing without swap
	return group
}
