package adapter

import (
	"net"
	"os"
	"runtime"
	"slices"
)

// These are replaced in tests, which may not have a network namespace of their own.
var (
	loopbackIsDown = func() bool {
		lo, err := net.InterfaceByName("lo")
		return err == nil && lo.Flags&net.FlagUp == 0
	}

	// lacksNetwork reports whether no interface but loopback has an IP address, as in a
	// sandbox on Linux. It is false with a network card, whose machine is only offline for now.
	lacksNetwork = func() bool {
		all, err := net.Interfaces()
		return runtime.GOOS == "linux" && err == nil && !slices.ContainsFunc(all, leadsOutside)
	}
)

func leadsOutside(i net.Interface) bool {
	if i.Flags&net.FlagLoopback != 0 {
		return false
	}
	_, err := os.Stat("/sys/class/net/" + i.Name + "/device")
	isCard := err == nil
	addresses, err := i.Addrs()
	return isCard || err != nil || len(addresses) > 0
}
