package report

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

const (
	// cellBytes bounds a client's text in a cell.
	cellBytes = 200
	// NameBytes bounds a name on a plain-text page.
	NameBytes = 100
)

// GrantCell returns "fleet/grant", or only the name of a grant for all fleets.
func GrantCell(who serve.Identity) string {
	return TextCell(JoinKnown("/", strings.TrimPrefix(who.Fleet, "*"), who.Grant))
}

// ClientText returns the address that a trusted proxy named, or else remote.
func ClientText(client netip.Addr, remote netip.AddrPort) string {
	switch {
	case !client.IsValid():
		return "Unix socket"
	case client == remote.Addr():
		return remote.String()
	}
	return client.String()
}

// JoinKnown joins the parts that are not empty.
func JoinKnown(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}

// The parts of a URL that may hold credentials. Truncation may have removed the "@".
var (
	urlUser  = regexp.MustCompile(`://[^/?\s"]*(@|\.\.\.|…)`)
	urlQuery = regexp.MustCompile(`(://[^?\s"]*\?)[^\s"]*`)
)

// TextCell makes a client's text one short, printable line, and masks the
// credentials of URLs such as an event's source.
func TextCell(s string) string {
	s = termsafe.Replace(termsafe.Truncate(s, cellBytes, "…"), utf8.RuneError)
	return urlQuery.ReplaceAllString(urlUser.ReplaceAllString(s, "://***$1"), "$1***")
}

// TimeCell returns t for a column of times.
func TimeCell(t time.Time) int64 { return max(t.UnixMilli(), 0) }

// Clean makes client text safe for a terminal: it truncates to maxBytes with an
// ellipsis, and replaces unprintable characters with U+FFFD.
func Clean(text string, maxBytes int) string {
	const ellipsis = "…"
	if len(text) > maxBytes {
		text = termsafe.Truncate(text, maxBytes-len(ellipsis), ellipsis)
	}
	return termsafe.Replace(text, utf8.RuneError)
}
