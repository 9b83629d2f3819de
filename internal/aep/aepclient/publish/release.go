package publish

import (
	"encoding/json"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

// leavesEnded reports whether a session has ended after the event in the scanner. It must see
// each event once, in order. An acknowledgement or a report may follow the end, and would
// claim the session again.
func (s *stream) leavesEnded(session string) bool {
	typ, _ := s.scanner.Type()
	if string(typ) == "session.ended" {
		s.ended.remove(session)
		s.ended.add(session)
		return true
	}
	if !s.ended.names.Has(session) {
		return false
	}
	if typ := string(typ); strings.HasPrefix(typ, "control.") || typ == aep.TypeUsage || typ == aep.TypeTitled {
		return true
	}
	s.ended.remove(session)
	return false
}

// releases reports whether a release follows a line on this connection (R3324).
func (s *stream) releases(l line) bool {
	return l.ends && s.hello.Release && s.o.Socket.Release(l.session)
}

func releaseFrame(session string) []byte {
	text, _ := json.Marshal(map[string]string{"type": aep.FrameRelease, "session": session}) // strings cannot fail
	return text
}
