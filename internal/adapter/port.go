package adapter

import (
	"math/rand/v2"
	"net"
	"path/filepath"
	"strconv"
)

// A new installation's port lies below the ports that systems give to outgoing
// connections (32768 and up) and Kubernetes to services (30000 and up).
const (
	firstPort    = 10_000
	portCount    = 20_000
	maxPortTries = 100
)

// FreeAddress returns a loopback address with a random port that is free now
// (R2041). Where nothing may listen, as in a sandbox, the port is just random.
func FreeAddress() string {
	return firstFree(func() string { return "127.0.0.1:" + strconv.Itoa(firstPort+rand.IntN(portCount)) })
}

func firstFree(next func() string) (address string) {
	for range maxPortTries {
		address = next()
		if canListen(address) {
			break
		}
	}
	return address
}

func canListen(address string) bool {
	listener, err := net.Listen("tcp", address)
	return err == nil && listener.Close() == nil
}

// HasSavedPort reports whether the settings in dir name an address to listen on.
func HasSavedPort(dir string) bool {
	var s Settings
	return readJSON(filepath.Join(dir, settingsFile), &s) == nil && s.Listen != ""
}

// PortIsTaken reports whether a program other than the adapter of dir has address.
func PortIsTaken(dir, address string) bool {
	if canListen(address) || !canListen("127.0.0.1:0") {
		return false
	}
	in, _ := Find(dir) // without an adapter, the address is empty
	return in.Address != address
}
