package aepserver

import (
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// cursorHeader has a request's cursor in its 202 (R838).
const cursorHeader = "Sluice-Cursor"

// startOf returns the cursor at which a subscription starts, from the parameters cursor and
// since. At least one of them is not empty (R831). It returns the zero Cursor if the value
// cannot be parsed.
func (s *Surface) startOf(cursor, since string, now time.Time) history.Cursor {
	switch cursor {
	case "":
		if t, ok := parseSince(since, now); ok {
			return history.Since(t)
		}
		return history.Cursor{}
	case "now":
		return s.store.Head()
	case "start":
		return history.Oldest
	}
	return history.ParseCursor(cursor)
}

// parseSince reads an RFC 3339 time, or an age with a unit, such as 90m. It accepts a space in
// place of the plus sign of a time zone offset, because decoding a URL's query turns a plus
// into a space (R1554).
func parseSince(text string, now time.Time) (t time.Time, ok bool) {
	return units.ParseTime(strings.Replace(text, " ", "+", 1), now, units.Ages{})
}

// getCursorStatus implements GET /cursor, which says whether the history still has the
// position that a cursor names. Publishers ask in order to resend events that were lost, so
// the right to publish is enough (R839).
func (s *Surface) getCursorStatus(x *serve.Exchange, g *auth.Grant) {
	if !s.guarded(x) || (!g.Can(auth.Observe) && !permitted(x, g, auth.Publish)) {
		return
	}
	text, _ := http1.QueryValue(x.Head.RawQuery, "cursor")
	at := history.ParseCursor(text)
	if at.Kind == 0 || at.Kind == history.AtTime {
		respond(x, 400, textCORSFields, []byte("the query parameter cursor must be a cursor from a 202, a pong or an event\n"))
		return
	}
	x.Keep()
	w := s.worker(x.Worker())
	s.store.CursorStatus(g.Fleet, at, func(status history.CursorStatus, err error) {
		w.OnLoop(func() {
			if err != nil {
				s.retryLater(x, 503, err.Error())
				return
			}
			respond(x, 200, queryFields, []byte(`{"state":"`+status+`"}`))
		})
	})
}
