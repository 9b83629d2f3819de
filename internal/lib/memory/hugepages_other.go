//go:build !linux

package memory

// AvoidHugePages does nothing, because only Linux has cgroups.
func AvoidHugePages() {}
