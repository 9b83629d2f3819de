package device

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
)

// Refusal is an HTTP error response from a relay.
type Refusal struct {
	// Status is the HTTP status. Code is the relay's error code, or "" unless it
	// is up to 64 of [a-z_].
	Status int
	Code   string
	// Message is for people: up to 200 printable bytes, never trusted.
	Message string
	// RetryAfter is the requested pause, at most client.MaxRetryAfter; 0 if
	// absent.
	RetryAfter time.Duration

	owner string // the owner of the request
}

func (r *Refusal) Error() string {
	text := fmt.Sprintf("the relay answers %d", r.Status)
	if r.Code != "" {
		text += " " + r.Code
	}
	if r.Message != "" {
		text += ": " + r.Message
	}
	return text
}

// Is matches a 410 to ErrOwnerClosed.
func (r *Refusal) Is(target error) bool {
	return target == ErrOwnerClosed && r.Status == http.StatusGone
}

// refused returns the Refusal in err, and whether it has the given status.
func refused(err error, status int) (*Refusal, bool) {
	r, ok := errors.AsType[*Refusal](err)
	return r, ok && r.Status == status
}

// fault is a response that violates the protocol. reason is one of the store's
// refusal reasons.
type fault struct{ reason, detail string }

func (f *fault) Error() string {
	return "the relay's answer is refused as " + f.reason + ": " + f.detail
}

// Reasons to reject a page or an event.
const (
	reasonOtherOwner  = "other_owner"
	reasonBadTag      = "bad_tag"
	reasonBadEnvelope = "bad_envelope"
	reasonBadPayload  = "bad_payload"
	reasonBadPage     = "bad_page"
	reasonBadCursor   = "bad_cursor"
	reasonNoProgress  = "no_progress"
)

// withoutToken hides a relay's text if it contains the token (DEVICE-7).
func withoutToken(text string, id *synccrypt.Identity) string {
	if strings.Contains(text, id.RelayAuth) {
		return "(hidden: it repeats the token)"
	}
	return text
}
