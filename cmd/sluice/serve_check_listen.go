//go:build unix

package main

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// network is what decides where the service may listen.
type network struct {
	firstPort int // the lowest that it may open itself
	own       []netip.Addr
	resolve   func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// thisNetwork describes this machine to a service that may, or may not, open any port.
func thisNetwork(privileged bool) network {
	n := network{resolve: net.DefaultResolver.LookupNetIP}
	if !privileged {
		n.firstPort = 1024
		text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_unprivileged_port_start")
		if port, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			n.firstPort = port
		}
	}
	addrs, _ := net.InterfaceAddrs() // without any, owns accepts every address
	for _, addr := range addrs {
		if prefix, err := netip.ParsePrefix(addr.String()); err == nil {
			n.own = append(n.own, prefix.Addr())
		}
	}
	return n
}

// checkListeners returns why the relay could not open an address for which it is
// passed no socket (R1511). It binds nothing, because the relay may be running.
func (n network) checkListeners(cfg config.Config) error {
	if len(cfg.Sockets) == 0 {
		if err := n.checkAddress(cfg.ListenAddrs()[0], "AEP_HOST"); err != nil {
			return err
		}
		if !strings.HasPrefix(cfg.Host, "unix:") && cfg.Port > 0 && cfg.Port < n.firstPort {
			return &settings.VariableError{Env: config.EnvPort, Err: fmt.Errorf("the relay cannot open port %d itself: set it in sluice.socket, and enable that", cfg.Port)}
		}
	}
	if !cfg.TLS.Enabled() || len(cfg.TLS.Sockets) > 0 {
		return nil
	}
	env := config.EnvTLSHost
	if cfg.TLS.Host == "" {
		env = "AEP_HOST"
	}
	return n.checkAddress(cfg.TLSAddrs()[0], env)
}

// checkAddress fails if the host in host:port, which env sets, is not this machine.
func (n network) checkAddress(address, env string) error {
	host, _, _ := net.SplitHostPort(address)
	if host == "" || host == "localhost" || strings.HasPrefix(address, "unix:") {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	addrs, err := n.resolve(ctx, "ip", host)
	if err == nil && !slices.ContainsFunc(addrs, n.owns) {
		err = fmt.Errorf("%q is not an address of this machine", host)
	}
	if err != nil {
		return &settings.VariableError{Env: env, Err: err}
	}
	return nil
}

func (n network) owns(addr netip.Addr) bool {
	addr = addr.Unmap().WithZone("")
	return len(n.own) == 0 || addr.IsLoopback() || addr.IsUnspecified() || slices.Contains(n.own, addr)
}
