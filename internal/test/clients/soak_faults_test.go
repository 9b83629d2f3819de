package clients

import (
	"slices"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// stepsPerTurn counts the calls of step: before the start, the question, the command and the end.
const stepsPerTurn = 4

// scheduleFault chooses the step of these turns at which the next fault happens.
// Each kind of fault happens once before any repeats.
func (s *soak) scheduleFault(stages [][]*turn) {
	if len(s.faults) == 0 {
		kinds := []func(){
			s.gateway.silence,
			s.rotateToken,
			func() { s.restart(s.stop) },
			func() { s.restart(s.relay.Kill) },
		}
		for _, i := range s.random.Perm(len(kinds)) {
			s.faults = append(s.faults, kinds[i])
		}
	}
	s.countdown = 1 + s.random.IntN(stepsPerTurn*len(slices.Concat(stages...)))
}

// step causes the scheduled fault when it is due. The workers are still busy with the earlier steps.
func (s *soak) step() {
	s.countdown--
	if s.countdown == 0 {
		s.faults[0]()
		s.faults = s.faults[1:]
	}
}

func (s *soak) restart(end func()) {
	if s.person != nil {
		must(s.t, s.person.ws.Close())
		s.person = nil
	}
	end()
	s.start()
}

// issueToken writes a new token for the workers, and returns its file.
func (s *soak) issueToken() string {
	return s.write("token", s.sign(signed.Claims{Subject: "workers"}))
}

// rotateToken makes the workers connect with an empty file, then with a token that
// the relay refuses, and only then gives them a new one.
func (s *soak) rotateToken() {
	f := func(token string, attempts int) {
		s.write("token", token)
		before := len(s.gateway.arrivals("/socket"))
		poll.Until(s.t, "the workers keep connecting", func() bool {
			s.gateway.drop()
			return poll.Within(resendAfter, func() bool { return len(s.gateway.arrivals("/socket")) >= before+attempts })
		})
	}
	f("", 1)
	f("revoked", 3*len(s.workers))
	s.issueToken()
}
