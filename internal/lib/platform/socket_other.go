//go:build !linux

package platform

import (
	"errors"
	"net/netip"
)

// SocketOwner returns errors.ErrUnsupported: only Linux lists its sockets' users.
func SocketOwner(_, _ netip.AddrPort) (uid int, err error) { return 0, errors.ErrUnsupported }
