package memory

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

const (
	cgroupMount    = "/sys/fs/cgroup"
	cgroupListPath = "/proc/self/cgroup"
)

// ContainerLimit returns the lowest memory limit of the process's cgroup and its
// ancestors, in version 1 or 2. It returns 0 if there is none, or none can be read.
func ContainerLimit() int64 {
	limit, err := memlimit.FromCgroup()
	if err == nil {
		return int64(min(limit, math.MaxInt64))
	}
	if errors.Is(err, memlimit.ErrNoLimit) {
		return 0
	}
	// The library gives up if it cannot match the mounts with the process's group, as
	// in a sandbox that only presents the files.
	return numberIn(readText(filepath.Join(ownGroup(), "memory.max")), "")
}

// ownGroup returns the directory of the process's cgroup in version 2.
func ownGroup() string { return findGroup(cgroupMount, readText(cgroupListPath)) }

// findGroup looks below mount for the group that list names. A container without a
// cgroup namespace sees the host's path in list, and its own group at mount.
func findGroup(mount, list string) string {
	for line := range strings.Lines(list) {
		path, isUnified := strings.CutPrefix(strings.TrimSpace(line), "0::/")
		if !isUnified || !filepath.IsLocal(path) {
			continue
		}
		dir := filepath.Join(mount, path)
		if _, err := os.Stat(dir); err == nil {
			return dir
		}
	}
	return mount
}

// readText returns "" for a file that cannot be read.
func readText(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

// numberIn returns the number after prefix on the first line that starts with it, or 0.
func numberIn(text, prefix string) int64 {
	for line := range strings.Lines(text) {
		rest, found := strings.CutPrefix(line, prefix)
		if !found {
			continue
		}
		digits, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
		n, err := strconv.ParseUint(digits, 10, 63)
		if err != nil {
			return 0
		}
		return int64(n)
	}
	return 0
}
