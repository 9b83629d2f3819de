package scenario

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// loadTimeout bounds one load. A server that exceeds it has lost events.
	loadTimeout    = 60 * time.Second
	connectTimeout = 60 * time.Second
)

// on returns the scenario as a load on some servers. keep gets each result, even a wrong one.
func (s Scenario) on(keep func(Result), servers ...server.Spec) runner.Load {
	return runner.Load{
		Name: s.Name, Servers: servers, Rounds: s.Rounds,
		Open: runner.EachRound(func(ctx context.Context, t *runner.Trial) error {
			open, err := openSession(ctx, t, s)
			if err != nil {
				return err
			}
			open.keep = keep
			return open.play(ctx, s.Loads...)
		}),
	}
}

// session is a scenario's connections to one server.
type session struct {
	scenario Scenario
	trial    *runner.Trial
	server   *server.Server
	target   target
	client   *load.Client
	keep     func(Result) // may be nil

	idleRSS, idleHeap float64 // the bytes that the idle connections have added
	events            int     // published so far
	last              Result  // of the latest load
}

// openSession connects the consumers, unless they are a herd, and waits until the server has
// settled. The trial closes them.
func openSession(ctx context.Context, t *runner.Trial, scenario Scenario) (s *session, err error) {
	s = &session{scenario: scenario, trial: t, server: t.Server, target: targetOf(t.Spec.Name)}
	isHerd := len(scenario.Loads) > 0 && scenario.Loads[0].Kind == Herd
	s.client, err = load.New(load.Options{Addr: s.server.Addr, TLS: s.server.TLS(), Timeout: connectTimeout, AllAtOnce: isHerd})
	if err != nil {
		return nil, err
	}
	t.Close(s.client.Close)
	if isHerd || scenario.Consumers == 0 {
		return s, nil
	}
	// Reading the heap collects garbage, so the resident memory is read between the two.
	baseHeap, heapErr := s.liveHeap()
	baseRSS, err := s.server.RSSBytes()
	if err != nil || heapErr != nil {
		return nil, errors.Join(err, heapErr)
	}
	if _, err := s.client.Connect(ctx, scenario.classes(s.target)); err != nil {
		return nil, err
	}
	if err := client.Pause(ctx, scenario.Settle); err != nil {
		return nil, err
	}
	rss, err := s.server.RSSBytes()
	heap, heapErr := s.liveHeap()
	s.idleRSS, s.idleHeap = float64(rss-baseRSS), heap-baseHeap
	return s, errors.Join(err, heapErr)
}

// hasAdmin reports whether the server is a relay with its admin listener.
func (s *session) hasAdmin() bool {
	return s.server.Admin != "" && s.server.Setting("SLUICE_ADMIN") == s.server.Admin
}

// liveHeap returns 0 unless the scenario asks for it and the server tells.
func (s *session) liveHeap() (float64, error) {
	if !s.scenario.Heap || !s.hasAdmin() {
		return 0, nil
	}
	return s.server.LiveHeap()
}

// play puts loads on the connections, one after another, and records those with a name.
func (s *session) play(ctx context.Context, loads ...Load) error {
	for _, l := range loads {
		err := s.playOne(ctx, l)
		if err != nil && l.Name != "" && l.Name != s.scenario.Name {
			return fmt.Errorf("%s: %w", l.Name, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (s *session) playOne(ctx context.Context, l Load) (err error) {
	s.last, err = s.measure(ctx, l, &meter{})
	if err != nil {
		return err
	}
	if l.Name != "" && s.keep != nil {
		s.keep(s.last)
	}
	if err := s.last.check(); err != nil || l.Name == "" {
		return err
	}
	s.record(l.Name, s.last.values())
	return s.profile(ctx, l)
}

// profile plays a load again, for as long as the profiles take, if the options ask for them.
func (s *session) profile(ctx context.Context, l Load) error {
	t := s.trial
	if t.Options.ProfileDir == "" || !s.hasAdmin() || l.Kind == Idle || l.Kind == Herd {
		return nil
	}
	name := l.Name
	if t.Spec.Name != sluice {
		name += "-" + t.Spec.Name
	}
	wait := func() {}
	// The load runs a second longer, so that the relay stays busy for the whole profile.
	m := &meter{length: t.Options.ProfileLength + time.Second, onBegin: func() { wait = t.Profile(name) }}
	res, err := s.measure(ctx, l.longer(s.last.Wall, m.length), m)
	wait()
	return errors.Join(err, res.check())
}

func (s *session) measure(ctx context.Context, l Load, m *meter) (res Result, err error) {
	m.server = s.server
	switch l.Kind {
	case Idle:
		res = s.result(l)
		if s.idleHeap != 0 {
			res.Extra = map[string]float64{extraHeap: s.idleHeap / float64(res.Consumers)}
		}
		return res, nil
	case Ingest:
		res, err = s.ingest(ctx, l, m)
	case Herd:
		res, err = s.herd(ctx, l, m)
	default:
		res, err = s.fanOut(ctx, l, m)
	}
	m.fill(&res)
	return res, errors.Join(err, m.err)
}

// record records all values, and shows the first few as progress.
func (s *session) record(name string, values []results.Value) {
	var texts []string
	for _, v := range values[:min(len(values), 3)] {
		texts = append(texts, v.Name+" "+v.Unit.Text(v.Value))
	}
	s.trial.Logf("%s: %s", name, strings.Join(texts, ", "))
	s.trial.RecordQuietly(name, values...)
}

// result begins the result of one load.
func (s *session) result(l Load) Result {
	res := s.scenario.result(l, s.trial.Spec.Name, s.trial.Round)
	if res.Consumers > 0 {
		v := s.idleRSS / float64(res.Consumers+s.scenario.Stalled)
		res.IdleBytesPerConn = &v
	}
	return res
}

// result returns a result without figures.
func (s *Scenario) result(l Load, target string, round int) Result {
	return Result{
		Scenario: l.Name, Title: l.Title, Target: target, Round: round,
		Consumers: s.Consumers, SizeBytes: l.SizeBytes, Window: l.Window, Rate: l.Rate,
	}
}
