package cluster

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// errURL does not quote the value, which may hold a password.
var errURL = errors.New("SLUICE_CLUSTER must look like nats://host:4222,host:4222 or tls://user:password@host:4222, " +
	"with special characters in the password percent-encoded")

// parseServers returns the full URLs in a list of servers, and their addresses
// without credentials. Only the addresses may be shown.
func parseServers(list string) (urls, addrs []string, err error) {
	var previous url.URL
	for entry := range strings.SplitSeq(list, ",") {
		entry = strings.TrimSpace(entry)
		inherits := !strings.Contains(entry, "://")
		if inherits {
			entry = previous.Scheme + "://" + entry
		}
		u, err := url.Parse(strings.TrimSuffix(entry, "/"))
		if err != nil || u.Scheme != "nats" && u.Scheme != "tls" || u.Hostname() == "" || u.Path+u.RawQuery+u.Fragment != "" {
			return nil, nil, errURL
		}
		if inherits {
			if u.User != nil { // probably the rest of a secret with a comma
				return nil, nil, errURL
			}
			u.User = previous.User
		}
		previous = *u
		urls, addrs = append(urls, u.String()), append(addrs, u.Host)
	}
	return urls, addrs, nil
}

// connect returns a connection that reconnects until it is closed.
func connect(cfg Config) (*nats.Conn, error) {
	urls, addrs, err := parseServers(cfg.URL)
	if err != nil {
		return nil, err
	}
	nc, err := nats.Connect(strings.Join(urls, ","), connectOptions(cfg)...)
	if err != nil {
		return nil, fmt.Errorf("connect to NATS at %s (SLUICE_CLUSTER): %w", strings.Join(addrs, ","), err)
	}
	return nc, nil
}

func connectOptions(cfg Config) []nats.Option {
	options := []nats.Option{
		nats.Name("sluice " + cfg.Name),
		nats.MaxReconnects(-1),
		nats.IgnoreAuthErrorAbort(),
		nats.ReconnectWait(250 * time.Millisecond),
		nats.ReconnectBufSize(-1), // a command must not be sent after its sender gave up
		nats.PingInterval(time.Second),
		nats.MaxPingsOutstanding(3),
		nats.FlusherTimeout(5 * time.Second),
		nats.NoCallbacksAfterClientClose(),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
			cfg.Logger.Warn("disconnected from NATS", "error", err)
		}),
		nats.ReconnectHandler(func(nc *nats.Conn) {
			cfg.Logger.Info("reconnected to NATS", "server", nc.ConnectedAddr())
		}),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			if !errors.Is(err, nats.ErrSlowConsumer) { // the follower fetches what was dropped
				cfg.Logger.Warn("NATS reported an error", "error", err)
			}
		}),
	}
	if cfg.CredentialsFile != "" {
		options = append(options, nats.UserCredentials(cfg.CredentialsFile))
	}
	if cfg.CAFile != "" {
		options = append(options, nats.RootCAs(cfg.CAFile))
	}
	if cfg.CertFile != "" || cfg.KeyFile != "" {
		options = append(options, nats.ClientCert(cfg.CertFile, cfg.KeyFile))
	}
	return options
}
