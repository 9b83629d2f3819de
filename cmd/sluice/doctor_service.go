package main

import (
	"cmp"
	"net"
	"net/netip"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface/service"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// serviceRelay returns the relay that the service runs, with the operator's token.
// An argument and the flags override the service's settings (R1512).
func (a *app) serviceRelay(cmd *cli.Command, unit *service.Settings) (*client.Relay, error) {
	address := cmp.Or(cmd.Args().First(), cmd.String(cmdline.FlagURL), serviceURL(unit))
	token, err := a.within(unit).Token(cmd)
	if err != nil && cmd.IsSet(cmdline.FlagTokenFile) { // otherwise the check of the settings reports it
		return nil, cmdline.UsageError{Err: err}
	}
	if a.CAFile(cmd) == "" {
		if relay, err := a.within(unit).RelayAt(cmd, address, token); err == nil {
			return relay, nil
		}
	}
	return a.RelayAt(cmd, address, token)
}

// serviceURL returns the service's address: its domain, or else its plain listener.
// It does not validate the settings, because the relay may still run with older ones.
func serviceURL(unit *service.Settings) string {
	plain := net.JoinHostPort(strings.Trim(unit.Variable("AEP_HOST"), "[]"), setting(unit, config.EnvPort))
	if host := unit.Variable("AEP_HOST"); strings.HasPrefix(host, "unix:") {
		plain = host
	}
	tlsPort := cmp.Or(unit.Variable(config.EnvTLSPort), "443")
	sockets, _ := service.Sockets() // the check of the settings reports it
	for _, s := range sockets {
		switch addr := s.Addr(); {
		case s.TLS:
			_, tlsPort, _ = net.SplitHostPort(addr.String())
		case addr.Network() == "unix":
			plain = "unix:" + addr.String()
		default:
			plain = addr.String()
		}
	}
	domains, _ := settings.Split(unit.Variable(config.EnvDomain))
	switch {
	case domains[0] != "":
		return "https://" + strings.TrimSuffix(domains[0]+":"+tlsPort, ":443")
	case strings.HasPrefix(plain, "unix:"):
		return plain
	}
	return "http://" + dialable(plain)
}

// setting returns the service's value of a variable, or else its default.
func setting(unit *service.Settings, env string) string {
	defaults, _ := config.FromMap(nil) // the defaults are valid
	return cmp.Or(unit.Variable(env), defaults.Value(env))
}

// dialable replaces all interfaces in host:port with loopback.
func dialable(address string) string {
	host, port, err := net.SplitHostPort(address)
	if ip, _ := netip.ParseAddr(host); err == nil && (host == "" || ip.IsUnspecified()) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return address
}
