package clients

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// logOf uses a socket and two requests, and returns all that the program has logged.
func (p *undiciProgram) logOf(address string, env ...string) string {
	p.t.Helper()
	d := p.run(address, env...)
	d.emit("s", "session.started")
	d.do("flush", nil)
	d.do("sessions", nil)
	d.do("sessions", nil)
	d.do("close", nil)
	must(p.t, d.input.Close())
	poll.Until(p.t, "the program has ended", func() bool {
		select {
		case <-d.ended:
			return true
		default:
			return false
		}
	})
	if len(d.problems) > 0 {
		p.t.Errorf("onProblem gets %v", d.problems)
	}
	return d.stderr.String()
}

// Covers R4453.
func TestNodeWarnsOnceWhenAProxyCanReadItsToken(t *testing.T) {
	forEachUndici(t, "undici7", func(t *testing.T, p *undiciProgram) {
		proxyURL, _ := startLoopbackTunnels(t)
		p.env = append(p.env, "http_proxy="+strings.Replace(proxyURL, "//", "//ann:sesame@", 1))
		plain := "http://" + p.plain
		for _, dispatcher := range []string{"", "environment"} {
			log := p.logOf(plain, "DISPATCHER="+dispatcher)
			if strings.Count(log, "list "+undiciHost+" in NO_PROXY") != 1 {
				t.Errorf("with the dispatcher %q, want one warning in: %s", dispatcher, log)
			}
			for _, secret := range []string{machine.operator, "ann:", "sesame"} {
				if strings.Contains(log, secret) {
					t.Errorf("the log has a secret: %s", log)
				}
			}
		}

		if log := p.logOf(p.url); strings.Contains(log, "NO_PROXY") {
			t.Errorf("with https, the log has: %s", log)
		}
		if log := p.logOf(plain, "DISPATCHER=knowing"); strings.Contains(log, "NO_PROXY") {
			t.Errorf("with a direct connection, the log has: %s", log)
		}
	})
}
