package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// ErrUnavailable means that Open may succeed later: the servers are down, or
// have no leader.
var ErrUnavailable = errors.New("NATS is unavailable")

// markUnavailable adds ErrUnavailable to an error that may pass by itself.
func markUnavailable(err error) error {
	passes := slices.ContainsFunc([]error{
		nats.ErrNoServers, nats.ErrNoResponders, nats.ErrTimeout, nats.ErrDisconnected, nats.ErrReconnectBufExceeded,
		nats.ErrConnectionClosed, jetstream.ErrNoStreamResponse, jetstream.ErrStreamNotFound, context.DeadlineExceeded, io.EOF,
	}, func(target error) bool { return errors.Is(err, target) })
	if op, ok := errors.AsType[*net.OpError](err); ok {
		passes = op.Op != "remote error" // a TLS alert
	}
	if code := errorCode(err); passes || code == codeNoLeader || code == codeNoPeers {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return err
}

// explainUnsent replaces the client's error for a message that it cannot send while it reconnects,
// which speaks of a full buffer.
func explainUnsent(err error) error {
	if errors.Is(err, nats.ErrReconnectBufExceeded) {
		return fmt.Errorf("%w: not connected", ErrUnavailable)
	}
	return err
}

// Error codes of JetStream.
const (
	codeAccountFull     = 10002
	codeNoPeers         = 10005
	codeNoLeader        = 10008
	codeServerFull      = 10023
	codeInvalidJSON     = 10025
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
	case codeSealed, codeNoLifetimes, codeNoBatches, codeBatchHeader, codeBatchTooLong:
		return true
	}
	return isTooLong(err)
}

// isTooLong reports whether a message has exceeded max_payload or the stream's max_msg_size.
func isTooLong(err error) bool {
	return errorCode(err) == codeMessageTooLong || errors.Is(err, nats.ErrMaxPayload)
}

func errorCode(err error) jetstream.ErrorCode {
	if api, ok := errors.AsType[*jetstream.APIError](err); ok && api != nil {
		return api.ErrorCode
	}
	return 0
}
