package scenario

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/bench/load"
)

// firstSeq is the sequence of event 0: with it all have the same number of
// digits, so that all events of a load have the same length.
const firstSeq = 1_000_000

const (
	idDigits   = 10 // in "bench-0000000042", the marker for bench/load
	nameDigits = 5  // of the session "s00042"
)

// template generates a load's event texts. Event e belongs to session e %
// sessions. Immutable.
type template struct {
	text             []byte // of event 0
	id, session, seq int    // offsets of their digits in text
	sessions         int
}

// newTemplate returns a template for events of sizeBytes.
func newTemplate(sizeBytes, sessions int) (*template, error) {
	head := `{"aep":"0.1","id":"bench-` + strings.Repeat("0", idDigits) + `","type":"message.delta",` +
		`"time":"2026-01-01T00:00:00Z","source":"urn:bench","agent":"b","severity":"notice",` +
		`"session":"s` + strings.Repeat("0", nameDigits) + `","seq":` + strconv.Itoa(firstSeq)
	const middle, tail = `,"data":{"text":"`, `"}}`
	pad := sizeBytes - len(head) - len(middle) - len(tail)
	if pad < 0 {
		return nil, fmt.Errorf("scenario: an event needs at least %d bytes, not %d", sizeBytes-pad, sizeBytes)
	}
	if sessions < 1 || sessions >= 100_000 {
		return nil, fmt.Errorf("scenario: the number of sessions must be 1 to 99999, not %d", sessions)
	}
	return &template{
		text:     []byte(head + middle + strings.Repeat("x", pad) + tail),
		id:       strings.Index(head, "bench-") + len("bench-"),
		session:  strings.Index(head, `"s0`) + 2,
		seq:      len(head) - len(strconv.Itoa(firstSeq)),
		sessions: sessions,
	}, nil
}

// appendText appends the text of one event.
func (s *template) appendText(dst []byte, event int) []byte {
	at := len(dst)
	dst = append(dst, s.text...)
	t := dst[at:]
	digits(t[s.id:s.id+idDigits], event)
	digits(t[s.session:s.session+nameDigits], event%s.sessions)
	digits(t[s.seq:s.seq+7], firstSeq+event/s.sessions)
	return dst
}

// appendMessage appends one event as a WebSocket text message of a client.
func (s *template) appendMessage(dst []byte, event int) []byte {
	return s.appendText(load.AppendHeader(dst, len(s.text)), event)
}

// digits writes v into p, with leading zeros.
func digits(p []byte, v int) {
	for i := len(p) - 1; i >= 0; i-- {
		p[i] = byte('0' + v%10)
		v /= 10
	}
}
