package listing

import (
	"encoding/base64"
	"encoding/binary"
	"strings"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// PageToken says where the next page of a query begins (R841). It confers no access rights. Its
// text form is the history cursor of the first page, a dot, and the other fields in URL-safe
// base64.
type PageToken struct {
	cursor history.Cursor // of the first page
	// In a list of sessions, at is a location in the history: the next page has the sessions that
	// were last written before it. In a list of events, at.Batch is the highest batch of the
	// history that may hold an event for a later page.
	at    summary.Place
	below eventKey // the earliest listed event
	fleet string   // whose events are listed
}

const pageTokenNumbers = 5

// members returns the JSON members that end a page.
func (t PageToken) members(more bool) string {
	text := `,"cursor":"` + t.cursor.String() + `"`
	if more {
		text += `,"next":"` + t.String() + `"`
	}
	return text
}

func (t PageToken) String() string {
	var b []byte
	for _, n := range [pageTokenNumbers]uint64{t.at.Batch, uint64(t.at.Index), uint64(t.below.Epoch), uint64(t.below.Seq), t.below.id} {
		b = binary.AppendUvarint(b, n)
	}
	return t.cursor.String() + "." + base64.RawURLEncoding.EncodeToString(append(b, t.fleet...))
}

// ParsePageToken returns the zero token for "".
func ParsePageToken(text string) (t PageToken, ok bool) {
	head, rest, _ := strings.Cut(text, ".")
	cursor := history.ParseCursor(head)
	b, err := base64.RawURLEncoding.DecodeString(rest)
	if err != nil || cursor.Kind == 0 {
		return t, text == ""
	}
	var n [pageTokenNumbers]uint64
	for i := range n {
		var size int
		if n[i], size = binary.Uvarint(b); size <= 0 {
			return t, false
		}
		b = b[size:]
	}
	below := eventKey{stream.Sequence{Epoch: int64(n[2]), Seq: int64(n[3])}, n[4]}
	return PageToken{cursor, summary.Place{Batch: n[0], Index: uint32(n[1])}, below, string(b)}, true
}

// IsFirst reports whether t is the zero token, that of a first page.
func (t PageToken) IsFirst() bool { return t.cursor.Kind == 0 }
