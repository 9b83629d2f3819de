package memory

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/sluice-relay/sluice/internal/lib/cgroup"
)

// unlimited is more than any machine has. Version 1 writes "no limit" as a number above it.
const unlimited = 1 << 62

// ContainerLimit returns the lowest memory limit of the process's cgroup and its
// ancestors, in version 1 or 2. That includes memory.high, above which the kernel
// throttles the process. It returns 0 if there is none, or none can be read.
func ContainerLimit() int64 {
	limit := limitIn(cgroup.Own())
	// The library also finds groups that are mounted elsewhere. It does not read
	// memory.high, and gives up if no mount has the process's path.
	if hard, err := memlimit.FromCgroup(); err == nil && hard < unlimited {
		return lowest(limit, int64(hard))
	}
	return limit
}

// limitIn returns the lowest limit of a process's groups, or 0.
func limitIn(tree cgroup.Tree) int64 {
	read := func(dir, file, prefix string) int64 {
		return numberIn(readText(filepath.Join(dir, file)), prefix)
	}
	// In version 1, a group's statistics include its ancestors' limit.
	dir := tree.Dir("memory")
	limit := lowest(read(dir, "memory.limit_in_bytes", ""), read(dir, "memory.stat", "hierarchical_memory_limit "))

	for _, dir := range tree.Dirs(cgroup.Unified) {
		limit = lowest(limit, read(dir, "memory.max", ""), read(dir, "memory.high", ""))
	}
	return limit
}

// lowest returns the lowest of the limits that are set, or 0.
func lowest(limits ...int64) int64 {
	limits = slices.DeleteFunc(limits, func(n int64) bool { return n == 0 || n >= unlimited })
	if len(limits) == 0 {
		return 0
	}
	return slices.Min(limits)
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
