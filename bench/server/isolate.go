package server

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync"
	"syscall"
)

// outerNetwork is the variable in which Isolate names the network namespace that it has left.
const outerNetwork = "SLUICEBENCH_OUTER_NETWORK"

// notIsolated is why Isolate has failed, if it has.
var notIsolated error

// Isolate replaces the process by the same command in a new network namespace, which has only
// loopback. A Link changes the routes there, and never the host's. It must be called before
// anything is started or written.
//
// It returns nil inside that namespace. If this machine cannot make one, it returns nil too,
// and a server with a Link fails with ErrUnavailable and the reason.
func Isolate() error {
	if hasLeftHost() {
		return nil
	}
	args := []string{"unshare", "--net"}
	if os.Getuid() != 0 {
		args = append(args, "--map-root-user")
	}
	args = append(args, "sh", "-c", `ip link set lo up && exec "$@"`, "sh")
	notIsolated = runTool(args[0], append(args[1:], "true")...)
	if notIsolated != nil {
		return nil
	}
	self, err := os.Executable()
	unshare, missing := exec.LookPath(args[0])
	if err := errors.Join(err, missing, os.Setenv(outerNetwork, ownNetwork())); err != nil {
		return err
	}
	return syscall.Exec(unshare, append(append(args, self), os.Args[1:]...), os.Environ())
}

func ownNetwork() string {
	name, _ := os.Readlink("/proc/self/ns/net") // without it, the name is empty
	return name
}

func hasLeftHost() bool {
	outer := os.Getenv(outerNetwork)
	return outer != "" && outer != ownNetwork()
}

// prepareNetwork lets packets of loopback pass through other devices.
var prepareNetwork = sync.OnceValue(func() error {
	if err := checkIsolated(); err != nil {
		return fmt.Errorf("a link needs a network namespace of its own: %w", err)
	}
	for name, value := range map[string]string{
		"conf/all/route_localnet": "1", "conf/all/accept_local": "1", "conf/all/rp_filter": "0", "conf/default/rp_filter": "0",
		"tcp_no_metrics_save": "1", // or one link's round trip would be remembered on the next
	} {
		if err := os.WriteFile("/proc/sys/net/ipv4/"+name, []byte(value), 0); err != nil {
			return fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
	}
	// The rule for local addresses comes first by default, and would take every packet.
	return ip("rule add priority 2 table local", "rule delete priority 0")
})

// checkIsolated does not trust the variable alone, which a process on the host could inherit.
func checkIsolated() error {
	if !hasLeftHost() {
		return cmp.Or(notIsolated, ErrUnavailable)
	}
	devices, err := net.Interfaces()
	for _, device := range devices {
		if device.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp {
			return fmt.Errorf("%w: this one has the device %s", ErrUnavailable, device.Name)
		}
	}
	return err
}
