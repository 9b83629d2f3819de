package service

import (
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
)

// Socket describes a listener that systemd would pass. It is a net.Listener only
// for its address, and is not open.
type Socket struct {
	TLS  bool
	addr net.Addr
}

// Addr implements net.Listener.
func (s Socket) Addr() net.Addr { return s.addr }

// Accept implements net.Listener. It always fails.
func (Socket) Accept() (net.Conn, error) { return nil, net.ErrClosed }

// Close implements net.Listener.
func (Socket) Close() error { return nil }

// Sockets returns the listeners of the packaged socket units that are enabled.
func Sockets() (sockets []Socket, err error) {
	for _, name := range []string{"sluice.socket", "sluice-tls.socket"} {
		if !enabled(name) {
			continue
		}
		unit, _, err := readUnit(name, "Socket", "")
		if err != nil {
			return nil, err
		}
		for _, listen := range unit["ListenStream"] {
			if addr := parseListen(listen); addr != nil {
				sockets = append(sockets, Socket{unit.last("FileDescriptorName") == "tls", addr})
			}
		}
	}
	return sockets, nil
}

func enabled(name string) bool {
	return slices.ContainsFunc(unitDirs, func(dir string) bool {
		links, _ := filepath.Glob(filepath.Join(Root, dir, "*.wants", name))
		return len(links) > 0
	})
}

// parseListen reads a path, a port or an address with a port. It returns nil for
// anything else.
func parseListen(text string) net.Addr {
	if strings.IndexAny(text, "/@") == 0 {
		return &net.UnixAddr{Net: "unix", Name: text}
	}
	if !strings.Contains(text, ":") {
		text = "[::]:" + text
	}
	addr, err := netip.ParseAddrPort(text)
	if err != nil {
		return nil
	}
	return net.TCPAddrFromAddrPort(addr)
}
