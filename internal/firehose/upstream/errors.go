package upstream

import (
	"errors"
	"fmt"
)

// Errors of operator requests, wrapped with the offending value.
var (
	ErrBadHostname    = errors.New("upstream: invalid host name")
	ErrBadDID         = errors.New("upstream: not a DID")
	ErrBadAction      = errors.New("upstream: action is not known")
	ErrUnknownHost    = errors.New("upstream: host is not known")
	ErrUnknownAccount = errors.New("upstream: account is not known")
	ErrBanned         = errors.New("upstream: host is banned")
	ErrTooManyHosts   = fmt.Errorf("upstream: more than %d hosts (fixed limit)", maxHostCount)
	ErrState          = errors.New("upstream: not started, or stopped")
)

// ErrConfig is wrapped by New's errors for invalid settings.
var ErrConfig = errors.New("upstream: bad setting")

// Reasons by which failed connections are counted.
const (
	failDial    = "dial"          // no connection, or no TLS
	failRefused = "refused"       // an answer other than 101
	failLost    = "lost"          // it ended, cleanly or not
	failSilent  = "silent"        // two pings without an answer
	failError   = "error_frame"   // F62
	failFuture  = "future_cursor" // F62
	failLoop    = "loop"          // F56; the host becomes banned
)

// Reasons for dropping a frame, in addition to those of codec/firehose.
const (
	dropText      = "text"       // F58
	dropOtherHost = "other_host" // F67
	dropOldSeq    = "old_seq"    // F60
	dropOldRev    = "old_rev"    // F64
	dropFuture    = "future_rev" // F64
	dropInactive  = "inactive"   // F67
	dropTooBig    = "renumbered_too_big"
)

// Ways in which a #commit can disagree with the stored state (F64).
const (
	mismatchSince    = "since"
	mismatchPrevData = "prev_data"
)

// failure is why a connection or an attempt ended, or a frame was skipped.
type failure struct {
	reason string
	err    error
}

func (f *failure) Error() string { return fmt.Sprintf("%s: %v", f.reason, f.err) }

func (f *failure) Unwrap() error { return f.err }

func failed(reason string, err error) error { return &failure{reason, err} }

// reasonOf returns the label under which a failure is counted.
func reasonOf(err error) string {
	if f, ok := errors.AsType[*failure](err); ok {
		return f.reason
	}
	return failLost
}
