package adapter

import (
	"net"
	"os"
	"slices"
)

// These are replaced in tests, which may not have a network namespace of their own.
var (
	loopbackIsDown = func() bool {
		lo, err := net.InterfaceByName("lo")
		return err == nil && lo.Flags&net.FlagUp == 0
	}

	// lacksNetwork reports whether only loopback has an IP address, as in a sandbox. The
	// first adapter must also be alone there, because its relay may only be late.
	lacksNetwork = func(isFirst bool) bool {
		all, err := net.Interfaces()
		return err == nil && !slices.ContainsFunc(all, leadsOutside) && (!isFirst || isAloneInNetwork())
	}
)

func leadsOutside(i net.Interface) bool {
	addresses, err := i.Addrs()
	return i.Flags&net.FlagLoopback == 0 && (err != nil || len(addresses) > 0)
}

// isAloneInNetwork reports whether Linux shows that no other process is in this network namespace.
// Each namespace has its own net/dev, which unlike ns/net is open to other users.
func isAloneInNetwork() bool {
	first, _ := os.Stat("/proc/1/net/dev")
	if again, _ := os.Stat("/proc/1/task/1/net/dev"); !os.SameFile(first, again) {
		return false // hidepid hides other users' processes, and gVisor gives each its own file
	}
	own, err := os.Stat("/proc/thread-self/net/dev")
	self, _ := os.Readlink("/proc/self")
	processes, _ := os.ReadDir("/proc")
	return err == nil && !slices.ContainsFunc(processes, func(p os.DirEntry) bool {
		theirs, _ := os.Stat("/proc/" + p.Name() + "/net/dev")
		return p.IsDir() && p.Name() != self && os.SameFile(own, theirs)
	})
}
