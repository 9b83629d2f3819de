package platform

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// SocketOwner returns the user whose TCP socket on this machine connects from one
// IPv4 address to another. The error is errors.ErrUnsupported if the system does
// not say.
func SocketOwner(from, to netip.AddrPort) (uid int, err error) {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return 0, errors.ErrUnsupported
	}
	const uidColumn = 7 // proc_net(5)
	local, remote := procAddress(from), procAddress(to)
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) > uidColumn && f[1] == local && f[2] == remote {
			return strconv.Atoi(f[uidColumn])
		}
	}
	return 0, os.ErrNotExist
}

func procAddress(a netip.AddrPort) string {
	ip := a.Addr().As16()
	return fmt.Sprintf("%08X:%04X", binary.NativeEndian.Uint32(ip[12:]), a.Port())
}
