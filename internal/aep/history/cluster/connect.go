package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// ErrUnavailable means that Open may succeed later: the servers are down, or
// have no leader.
var ErrUnavailable = errors.New("NATS is unavailable")

// connect returns a connection that reconnects until it is closed.
func connect(cfg Config, link *netLink) (*nats.Conn, error) {
	if strings.Contains(cfg.URL, "@") { // errors quote the URL
		return nil, errors.New("SLUICE_CLUSTER must not contain credentials: use SLUICE_CLUSTER_USER and SLUICE_CLUSTER_PASSWORD")
	}
	nc, err := nats.Connect(cfg.URL, connectOptions(cfg, link)...)
	if err != nil {
		return nil, fmt.Errorf("connect to %s (SLUICE_CLUSTER): %w", cfg.URL, markUnavailable(err))
	}
	return nc, nil
}

// markUnavailable adds ErrUnavailable to an error that may pass by itself.
func markUnavailable(err error) error {
	passes := slices.ContainsFunc([]error{
		nats.ErrNoServers, nats.ErrNoResponders, nats.ErrTimeout, nats.ErrDisconnected, nats.ErrReconnectBufExceeded,
		jetstream.ErrNoStreamResponse, jetstream.ErrStreamNotFound, context.DeadlineExceeded, io.EOF,
	}, func(target error) bool { return errors.Is(err, target) })
	if op, ok := errors.AsType[*net.OpError](err); ok {
		passes = op.Op != "remote error" // a TLS alert
	}
	if code := errorCode(err); passes || code == codeNoLeader || code == codeNoPeers {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return err
}

// Error codes of JetStream.
const (
	codeAccountFull     = 10002
	codeNoPeers         = 10005
	codeNoLeader        = 10008
	codeServerFull      = 10023
	codeNoStorage       = 10047 // for a new stream of that size
	codeMessageTooLong  = 10054
	codeStoreFailed     = 10077
	codeSealed          = 10109
	codeSizeRequired    = 10113
	codeSizeTooLarge    = 10122 // for the account's limit on each stream
	codeSubjectBusy     = 10164 // another message for the subject is being replicated
	codeNoLifetimes     = 10166
	codeNoBatches       = 10174
	codeBatchIncomplete = 10176
	codeBatchHeader     = 10177 // NATS 2.12.0 allows no message id in a batch
	codeBatchTooLong    = 10199
	codeAlreadyStored   = 10201
)

// refusedForGood reports whether a repeat of the same messages would fail too,
// until an operator changes the stream or the servers.
func refusedForGood(err error) bool {
	switch errorCode(err) {
	case codeMessageTooLong, codeSealed, codeNoLifetimes, codeNoBatches, codeBatchHeader, codeBatchTooLong:
		return true
	}
	return errors.Is(err, nats.ErrMaxPayload)
}

func errorCode(err error) jetstream.ErrorCode {
	if api, ok := errors.AsType[*jetstream.APIError](err); ok && api != nil {
		return api.ErrorCode
	}
	return 0
}

func connectOptions(cfg Config, link *netLink) []nats.Option {
	var lastRefusal string // the client runs its handlers one at a time
	options := []nats.Option{
		nats.Name("sluice " + cfg.Name),
		nats.UserInfo(cfg.User, cfg.Password),
		nats.Token(cfg.Token),
		nats.MaxReconnects(-1),
		nats.IgnoreAuthErrorAbort(),
		nats.ReconnectWait(250 * time.Millisecond),
		nats.ReconnectBufSize(-1),  // a command must not be sent after its sender gave up
		nats.SetCustomDialer(link), // its connections decide when they are dead
		nats.SkipHostLookup(),      // see dialAny
		nats.PingInterval(pingInterval),
		nats.MaxPingsOutstanding(int(maxRequestTime / pingInterval)),
		nats.FlusherTimeout(0),
		nats.NoCallbacksAfterClientClose(),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
			cfg.Logger.Warn("disconnected from NATS", "error", err)
		}),
		nats.ReconnectHandler(func(nc *nats.Conn) {
			cfg.Logger.Info("reconnected to NATS", "server", nc.ConnectedAddr())
		}),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			if errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), cfg.Name+bucketSuffix) {
				if err.Error() == lastRefusal { // see recheckPermissions
					return
				}
				lastRefusal = err.Error()
			}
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
