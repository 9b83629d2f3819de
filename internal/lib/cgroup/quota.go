package cgroup

import (
	"fmt"
	"math"
)

// CPUQuota returns the lowest quota of the process's group and its ancestors, in cores. It
// returns +Inf if there is none.
//
// GOMAXPROCS cannot tell that. Go reads only the process's own group, and rounds its quota up to
// a whole number, and to at least 2.
func (t Tree) CPUQuota() float64 {
	cores := math.Inf(1)
	for _, dir := range t.Dirs(Unified) {
		cores = min(cores, parseQuota(readText(dir, "cpu.max")))
	}
	for _, dir := range t.Dirs("cpu") {
		text := readText(dir, "cpu.cfs_quota_us") + " " + readText(dir, "cpu.cfs_period_us")
		cores = min(cores, parseQuota(text))
	}
	return cores
}

// parseQuota returns the cores that "QUOTA PERIOD" allows. Without a limit, the quota is "max"
// in version 2, and -1 in version 1.
func parseQuota(text string) float64 {
	var quota, period int64
	_, err := fmt.Sscan(text, &quota, &period)
	if err != nil || quota <= 0 || period <= 0 {
		return math.Inf(1)
	}
	return float64(quota) / float64(period)
}
