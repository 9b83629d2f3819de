package aep

import (
	"slices"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/internal/strlist"
	"github.com/sluice-relay/sluice/codec/jsontext"
)

// isKind reports whether p tests what kind an event is, not whose it is.
func (p *predicate) isKind() bool {
	return p.attr == attrType || p.attr == attrSeverity || p.attr == attrCapture
}

// TestsKind reports whether the filter tests type, severity or capture.
func (f *Filter) TestsKind() bool {
	return slices.ContainsFunc(f.predicates, func(p predicate) bool { return p.isKind() })
}

// MatchOwner is Match without type, severity and capture. It tells whose an
// event is, whatever its kind.
func (f *Filter) MatchOwner(e *Event) bool {
	return !slices.ContainsFunc(f.predicates, func(p predicate) bool { return !p.isKind() && !p.match(e) })
}

// MatchClaim is MatchOwner for a session of which only the name and the agent
// are known. A test of any other attribute fails.
func (f *Filter) MatchClaim(session, agent string) bool {
	for _, p := range f.predicates {
		switch {
		case p.isKind():
		case p.attr == attrSession && strlist.Contains(p.texts, session):
		case p.attr == attrAgent && strlist.Contains(p.texts, agent):
		default:
			return false
		}
	}
	return true
}

// MatchType is Match for the attribute type alone.
func (f *Filter) MatchType(e *Event) bool {
	return !slices.ContainsFunc(f.predicates, func(p predicate) bool { return p.attr == attrType && !p.match(e) })
}

// AppendDenied appends the body of a 401, or of a 403 for something that a
// token does not allow (R640, R641). A negative line is omitted.
func AppendDenied(dst []byte, code string, line int, detail string) []byte {
	return appendLineError(dst, code, line, detail)
}

// AppendRefreshed appends the response to an accepted refresh (R651). A zero
// expiry is omitted.
func AppendRefreshed(dst, idRaw []byte, expires time.Time) []byte {
	dst = appendHead(dst, "refreshed", "id", idRaw)
	if !expires.IsZero() {
		dst = strconv.AppendInt(append(dst, `,"expires":`...), expires.UnixMilli(), 10)
	}
	return append(dst, '}')
}

// AppendGrantedCapabilities is AppendCapabilities with the member
// experimental.may, which lists the rights of the client's token (R642).
func AppendGrantedCapabilities(dst []byte, buffer int, boot string, may []string) []byte {
	dst = AppendCapabilities(dst, buffer, "")
	dst = jsontext.AppendQuoted(append(dst[:len(dst)-1], `,"experimental":{"boot":`...), boot)
	dst = append(dst, `,"may":[`...)
	for i, right := range may {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = jsontext.AppendQuoted(dst, right)
	}
	return append(dst, "]}}"...)
}
