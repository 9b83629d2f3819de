package client

import (
	"errors"
	"math/bits"
	"net/url"
	"strings"

	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// MaxCleanBytes is how much of a peer's text Clean keeps.
const MaxCleanBytes = 500

// Clean returns a peer's text shortened, on one line and safe for a terminal.
func Clean(text string) string { return render.Escape(Shorten(strings.TrimSpace(text), MaxCleanBytes)) }

// Shorten cuts text to at most limit bytes and marks the cut with "...".
func Shorten(text string, limit int) string { return termsafe.Truncate(text, limit, "...") }

// Join joins two texts with a colon, unless one is empty.
func Join(a, b string) string {
	if a != "" && b != "" {
		return a + ": " + b
	}
	return a + b
}

// WithoutURL strips the URL that package http adds to a transport error. If the
// cause is an unknown certificate authority, it adds AuthorityAdvice, and if it is a
// server without TLS, [transport.SchemeAdvice].
func WithoutURL(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	return transport.WithSchemeAdvice(withAuthorityAdvice(err))
}

// KeepProxyAdvice is [transport.KeepProxyAdvice].
func KeepProxyAdvice(short, full error) error { return transport.KeepProxyAdvice(short, full) }

// MaxReports is how many problems of one kind are reported one by one.
const MaxReports = 20

// ShouldReport reports whether the n-th problem of one kind gets a notice: the
// first MaxReports do, then those whose count is a power of two.
func ShouldReport(n int64) bool { return n <= MaxReports || bits.OnesCount64(uint64(n)) == 1 }
