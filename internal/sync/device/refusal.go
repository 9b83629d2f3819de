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
	// Target is where a redirect leads, printable and without secrets; otherwise "".
	Target string

	owner  string // the owner of the request
	closed bool   // the response ended its connection
	room   int64  // bytes that the owner may still store; 0 if unknown
}

func (r *Refusal) Error() string {
	text := fmt.Sprintf("the relay answers %d", r.Status)
	if r.Code != "" {
		text += " " + r.Code
	}
	if r.Message != "" {
		text += ": " + r.Message
	}
	if r.Target != "" {
		text += ": redirected to " + r.Target + ", which is not followed"
	}
	return text
}

// ProxyLimit reports whether this is a 413 with none of the relay's codes (S4). It
// comes from a proxy that limits the size of requests (D46).
func (r *Refusal) ProxyLimit() bool {
	switch r.Code {
	case "too_many_events", "too_many_streams", "event_too_large", "body_too_large", "blob_too_large":
		return false
	}
	return r.Status == http.StatusRequestEntityTooLarge && !r.noRoom()
}

// bodyTooLarge reports whether only the size of the request is at fault.
func (r *Refusal) bodyTooLarge() bool { return r.Code == "body_too_large" || r.ProxyLimit() }

// noRoom reports whether the owner or the relay is at its quota.
func (r *Refusal) noRoom() bool { return r.Code == "quota_exceeded" || r.Code == "relay_full" }

// Is matches a 410 to ErrOwnerClosed.
func (r *Refusal) Is(target error) bool {
	return target == ErrOwnerClosed && r.Status == http.StatusGone
}

// refused returns the Refusal in err, and whether it has the given status.
func refused(err error, status int) (*Refusal, bool) {
	r, ok := errors.AsType[*Refusal](err)
	return r, ok && r.Status == status
}

// unsent holds the errors of the first maxStuck rows or files that were skipped.
type unsent []error

func (u *unsent) add(name string, cause error) {
	if len(*u) < maxStuck {
		*u = append(*u, fmt.Errorf("%s was not sent: %w", name, cause))
	}
}

// err joins the errors, and says how many of total things they do not name. It is
// nil if none was skipped.
func (u unsent) err(total int64, things string) error {
	named := errors.Join(u...)
	more := total - int64(len(u))
	if named == nil || more <= 0 {
		return named
	}
	return errors.Join(named, fmt.Errorf("%d more %s were not sent", more, things))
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
