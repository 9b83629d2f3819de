//go:build linux

package publishfaults

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const token = "publisher-credential"

// relay is a relay process with a history, which can start again on the same port.
type relay struct {
	t        *testing.T
	program  string
	addr     string
	settings []string
	running  *process.Relay
}

// newRelay prepares a relay, and leaves its port closed.
func newRelay(t *testing.T, f fault) *relay {
	port := testrelay.FixedPort(t)
	access := fmt.Sprintf("[[grant]]\nname = 'agents'\ntoken = %q\nmay = ['publish', 'observe']\n%s\n", token, f.access)
	settings := []string{
		"AEP_PORT=" + port, "HOME=" + t.TempDir(), "SLUICE_SURFACES=aep",
		"SLUICE_DATA=" + t.TempDir(), "SLUICE_HISTORY=64MiB", testrelay.Access(t, access),
	}
	return &relay{t: t, program: program, addr: "127.0.0.1:" + port, settings: append(settings, f.settings...)}
}

func (r *relay) start() {
	p, err := process.StartRelay(process.RelayCommand(r.program, []string{"serve"}, r.settings...))
	must(r.t, err)
	r.t.Cleanup(p.Kill)
	r.running = p
}

func (r *relay) stop() {
	if err := r.running.Stop(); err != nil {
		r.t.Error(err)
	}
}

func (r *relay) kill() { r.running.Kill() }

// event has the attributes that the tests look at.
type event struct {
	ID, Type, Session string
	Seq               int
}

// log returns the history, in its order and with its duplicates. It repeats a read that
// fails: beside hundreds of askers on a busy machine, this reader can stall until it times
// out or the relay disconnects it.
func (r *relay) log() (events []event) {
	poll.NoError(r.t, func() (err error) {
		events, err = r.readLog()
		return err
	})
	return events
}

func (r *relay) readLog() (events []event, err error) {
	s, err := relaytest.OpenStream(r.addr, relaytest.WithToken("/stream?cursor=start&live=0", token), relaytest.StreamOptions{})
	if err != nil {
		return nil, err
	}
	defer s.Close()
	for {
		b, err := s.Next(patience)
		if err != nil {
			return nil, err
		}
		if slices.Contains(b.Comments, "replay-complete") {
			return events, nil
		}
		if b.IsEvent() {
			var e event
			must(r.t, json.Unmarshal([]byte(b.Data), &e))
			events = append(events, e)
		}
	}
}

// await reads the log until done accepts it, and returns it. It gives up once the test has
// failed, or the log has got no new event of p for the time of patience. So a lost event
// ends the wait, and a slow machine does not.
func (r *relay) await(p publisher, done func([]event) bool) (log []event) {
	for isOver := false; !isOver; {
		before := p.count(log)
		hasMoved := poll.Within(patience, func() bool {
			log = r.log()
			isOver = done(log) || r.t.Failed()
			return isOver || p.count(log) > before
		})
		if !hasMoved {
			break
		}
	}
	return log
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
