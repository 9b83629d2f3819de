package cluster

import (
	"crypto/tls"
	"net/netip"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
)

// maxKnownServers bounds the addresses that one client inherits from another.
const maxKnownServers = 64

// redial returns a client to follow old. If no configured server answers, it tries the others that
// NATS has named to old, as old itself would have.
func (c *connection) redial(old *client) (*client, error) {
	next, err := c.dial(c.cfg.URL)
	known := old.Servers()
	if err == nil || len(known) <= strings.Count(c.cfg.URL, ",")+1 {
		return next, err
	}
	c.log.failed(err)
	known = known[:min(len(known), maxKnownServers)]
	return c.dial(strings.Join(known, ","), func(o *nats.Options) error {
		// nats.go checks a server that it knows only by its IP address for the name of the one
		// that has told it of that server. Here that can only be had for all; see hasOneTLSName.
		if name := old.tlsName.Load(); name != nil && slices.ContainsFunc(known, hasIPAddress) {
			o.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12, ServerName: *name}
		}
		return nil
	})
}

// hasOneTLSName reports whether redial has made a client expect one name of every server. It could
// not fail over to a server with another, so it must be replaced when its connection ends.
func hasOneTLSName(nc *nats.Conn) bool {
	return nc.Opts.TLSConfig != nil && nc.Opts.TLSConfig.ServerName != ""
}

func hasIPAddress(server string) bool {
	_, host, _ := strings.Cut(server, "://")
	_, err := netip.ParseAddrPort(host)
	return err == nil
}

// noteTLSName keeps the name for which the connected server's certificate was checked, if any.
func (c *client) noteTLSName() {
	// In nats.go 1.56, TLSConnectionState reads the client's status without its lock. That is
	// harmless, but the race detector would fail a test that closes a client as it reconnects.
	if !c.TLSRequired() && !c.Opts.Secure {
		return
	}
	if state, err := c.TLSConnectionState(); err == nil && state.ServerName != "" {
		c.tlsName.Store(&state.ServerName)
	}
}
