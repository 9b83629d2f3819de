package fleetload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/scenario"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

const (
	floodLabel = "flood"
	floodTeam  = 0

	// floodConnections is enough to keep every loop of a small machine busy.
	floodConnections = 4

	// floodHeadroom is a fleet's rate limit, as a multiple of its usual rate.
	floodHeadroom = 10

	// unlimited names a grant of the flooding fleet that has no rate limit.
	unlimited = "unlimited"
)

// Flood is a step in which each team is a fleet. Its Point is about the fleets
// that do not flood.
type Flood struct {
	Flooding bool    `json:"flooding"`
	Limit    int     `json:"events_per_second_limit"` // of the flooding grant, 0 for none
	Accepted float64 `json:"accepted_per_second"`     // from that grant
	Point    Point   `json:"others"`
}

// tokenOf returns the token of a grant. The relay listens only on loopback.
func tokenOf(grant string) string { return "fleet-benchmark-" + grant }

// accessFile gives each team a fleet and a grant, with an operator's limits.
func accessFile(s Shape, limit int) []byte {
	const grant = "[[grant]]\nname = %q\nfleet = %q\ntoken = %q\nmay = [\"publish\", \"observe\"]\n"
	text := fmt.Appendf(nil, "max_fleets = %d\n[fleet_defaults]\nmax_sessions = %d\n", s.Teams+1, 2*s.teamSize())
	for i := range s.Teams {
		team := name('t', i)
		text = fmt.Appendf(text, grant+"events_per_second = %d\nmax_connections = %d\n", team, team, tokenOf(team), limit, 2*s.connections()/s.Teams)
	}
	return fmt.Appendf(text, grant, unlimited, name('t', floodTeam), tokenOf(unlimited))
}

// flood measures the other fleets while one is calm, floods against its rate
// limit, and floods without one.
func (r *Results) flood(ctx context.Context, o *Options) (err error) {
	rate := float64(commonRate)
	if len(o.Rates) > 0 {
		rate = o.Rates[0]
	}
	limit := max(1, floodHeadroom*int(rate)/r.Shape.Teams)
	dir, err := os.MkdirTemp("", "sluicebench")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	s := &stage{options: o, server: serverNamed("sluice-delay"), access: filepath.Join(dir, "access.toml")}
	if err := os.WriteFile(s.access, accessFile(r.Shape, limit), 0o600); err != nil {
		return err
	}
	defer s.close()
	if err := s.open(ctx); err != nil {
		return err
	}
	for _, f := range []Flood{{Limit: limit}, {Flooding: true, Limit: limit}, {Flooding: true}} {
		if err := s.floodStep(ctx, &f, rate); err != nil {
			return err
		}
		o.logf("%-18s %s; one fleet has %.0f/s accepted", floodLabel, f.Point, f.Accepted)
		r.Floods = append(r.Floods, f)
		if f.Point.wrong() > 0 {
			return errors.New(f.Point.faults())
		} else if !f.Point.complete() {
			break // FLEETLOAD-1
		}
	}
	return nil
}

// floodStep fills in f. It is twice as long as other steps, to have more questions.
func (s *stage) floodStep(ctx context.Context, f *Flood, rate float64) error {
	grant := name('t', floodTeam)
	if f.Limit == 0 {
		grant = unlimited
	}
	before, err := s.published(grant)
	if err != nil {
		return err
	}
	e, err := newEvents(shapeOf(s.options.Consumers))
	if err != nil {
		return err
	}
	var flooders sync.WaitGroup
	defer flooders.Wait()
	ended, began := make(chan error, floodConnections), time.Now()
	for i := 0; f.Flooding && i < floodConnections; i++ {
		conn, err := s.dialFlooder(grant)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		own := *e
		own.seq = slices.Clone(e.seq)
		flooders.Go(func() { _, _ = io.Copy(io.Discard, conn) })
		flooders.Go(func() { ended <- own.pour(conn) })
	}
	if f.Point, err = s.play(ctx, rate, 2*s.options.Step, true); err != nil {
		return err
	}
	if len(ended) > 0 {
		return fmt.Errorf("the flood ended early: %w", <-ended)
	}
	after, err := s.published(grant)
	f.Accepted = (after - before) / time.Since(began).Seconds()
	return err
}

// published returns how many events the relay has accepted from a grant.
func (s *stage) published(grant string) (count float64, err error) {
	page, err := relaytest.Get(s.process.Admin, "/metrics", connectTimeout)
	if err != nil {
		return 0, err
	}
	metric := fmt.Sprintf("sluice_grant_published_events_total{fleet=%q,grant=%q} ", name('t', floodTeam), grant)
	if _, value, found := strings.Cut(string(page.Body), metric); found {
		_, err = fmt.Sscan(value, &count)
	}
	return count, err
}

// dialFlooder returns a WebSocket that has sent its hello.
func (s *stage) dialFlooder(grant string) (net.Conn, error) {
	conn, err := net.Dial("tcp", s.process.Addr)
	if err != nil {
		return nil, err
	}
	_ = conn.(*net.TCPConn).SetLinger(0) // what is unsent must not reach the next step
	_ = conn.SetReadDeadline(time.Now().Add(connectTimeout))
	var m load.Member
	sluice{}.greet(&m, role{}, tokenOf(grant))
	_, sent := conn.Write(m.Request)
	_, answered := conn.Read(make([]byte, 1))
	_, greeted := conn.Write(m.After)
	if err := errors.Join(sent, answered, greeted); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// pour writes the usual mix for the sessions of floodTeam, as fast as w takes it.
func (e *events) pour(w io.Writer) error {
	var text, out []byte
	for number, size := rand.Int()/2, e.shape.teamSize(); ; out = out[:0] {
		for ; len(out) < 64<<10; number++ {
			cue, pattern, random := e.draw(number)
			text = e.appendText(text[:0], number, floodTeam*size+int(cue.Source)%size, pattern, random)
			out = scenario.AppendMessage(out, text)
		}
		if _, err := w.Write(out); err != nil {
			return err
		}
	}
}
