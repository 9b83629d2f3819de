package aepwsserver

import (
	"fmt"

	"github.com/sluice-relay/sluice/codec/aepws"
)

// pong extends the deadline (B37). The timer needs no reset: it fires by the
// next Ping, which precedes the new deadline. A presumed Pong counts from the start
// of the last interval, since the peer may have died right after that.
func (s *session) pong(presumed bool) {
	if s.state != stateReady || s.heartbeat <= 0 {
		return
	}
	heardAt := s.now
	if presumed {
		heardAt -= s.heartbeat
	}
	s.pongBy = max(s.pongBy, heardAt+pongIntervals*s.heartbeat)
}

// tick handles expired deadlines and resets the timer. An early or spurious
// tick is harmless.
func (s *session) tick(do []action) []action {
	switch {
	case s.state == stateOpened && s.now >= s.openBy:
		do = s.leave(stateError, recordOpenTimeout, do)
		message := fmt.Sprintf("no session.opened within %d ms (AEPWS_OPEN_TIMEOUT_MS)", s.settings.openTimeout.Milliseconds())
		return fault(do, aepws.SessionTimeout, message, closeGoingAway)
	case s.state == stateOpened:
		return append(do, action{kind: actSetTimer, at: s.openBy})
	case s.heartbeat == 0:
		return do
	case s.now >= s.pongBy:
		do = s.leave(stateError, recordPongTimeout, do)
		message := fmt.Sprintf("no Pong within %d heartbeat intervals of %d ms (AEPWS_HEARTBEAT_MS, or the client's heartbeat_interval_ms)",
			pongIntervals, s.heartbeat.Milliseconds())
		return fault(do, aepws.SessionTimeout, message, closeGoingAway)
	}
	if s.now >= s.heartbeatAt {
		do = append(do, action{kind: actSendPing}, action{kind: actSendHeartbeat})
		s.heartbeatAt += s.heartbeat
		if s.heartbeatAt <= s.now {
			s.heartbeatAt = s.now + s.heartbeat
		}
	}
	return append(do, action{kind: actSetTimer, at: min(s.heartbeatAt, s.pongBy)})
}
