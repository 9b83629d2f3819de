package client

import (
	"context"
	"fmt"
	"strings"
	"unicode"
)

// Values of [Error.Kind].
const (
	KindUsage        = "usage"        // a bad argument or setting, or a call after Close
	KindUnauthorized = "unauthorized" // the token is missing or wrong, or lacks a right
	KindUnreachable  = "unreachable"  // the relay is away, or redirects
	KindFull         = "full"         // the queue has no room
	KindRefused      = "refused"      // the relay refuses for good; a command was not applied
	KindRejected     = "rejected"     // the agent has rejected the command
	KindUnanswered   = "unanswered"   // the command may have been applied
	KindTimeout      = "timeout"      // nobody has answered the question
	KindPending      = "pending"      // with [Question.NoWait]: the question is still open
	KindCancelled    = "cancelled"    // by the context, by Close or by a person
	KindSlowed       = "slowed"       // only for OnProblem: events are confirmed, but have to wait
)

// Error is the type of all errors of this package. Its message has no token and
// no control characters.
type Error struct {
	Kind   string
	Reason string // the relay's or the agent's code, such as "no-route"; may be empty

	message string
	cause   error
}

// Error implements error.
func (e *Error) Error() string { return "sluice: " + e.message }

// Unwrap returns the cause, such as the context's error, or nil.
func (e *Error) Unwrap() error { return e.cause }

// failure returns an Error. An operand of %w becomes its cause.
func failure(kind, reason, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	e := &Error{Kind: kind, Reason: reason}
	e.message = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, fmt.Sprintf("%.1000s", err))
	if wrapper, ok := err.(interface{ Unwrap() error }); ok {
		e.cause = wrapper.Unwrap()
	}
	return e
}

func usage(format string, args ...any) error { return failure(KindUsage, "", format, args...) }

func cancelled(ctx context.Context) error { return failure(KindCancelled, "", "%w", ctx.Err()) }

var errClosed = usage("the client is closed")
