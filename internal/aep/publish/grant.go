package publish

import (
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// slowFlight is how long a confirmation may take before flights shrink.
const slowFlight = 2 * time.Second

// adopt prepares for the grant of a new connection. It fails if the relay would
// refuse every event, so that the caller can keep them for another token.
func (s *stream) adopt(hello extensions) error {
	isAgent := s.o.Socket.Claims != nil || len(s.o.Socket.Accepts) > 0 // other input may be commands
	if hello.lacks("publish") && (isAgent || hello.lacks("control")) {
		rights := client.Clean(strings.Join(hello.May, ", "))
		return finalError{&client.Refusal{Name: "unauthorized", Text: "the token may not publish, only " + rights}}
	}
	if s.flightLines = 0; hello.May != nil {
		s.flightLines = 1
	}
	return nil
}

// pace sizes the next flights by how long one took. A grant's rate limit delays
// the pong, so a whole batch might time out and be sent again for ever.
func (s *stream) pace(lines int, took time.Duration) {
	switch {
	case s.flightLines == 0:
	case took > slowFlight:
		s.flightLines = max(lines/2, 1)
	default:
		s.flightLines = max(s.flightLines, 2*lines)
	}
}
