package fleetload

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
)

// Board measures viewers of the session list, and compares them with viewers that
// follow all events.
type Board struct {
	Teams, TeamSize int     // of agents
	Viewers         int     // of the whole fleet; teams have teamViewers times as many in all
	Rate            float64 // events per second
	QuestionEvery   int     // at most one in this many events is a question; the demo asks more often than agents do
	WarmUp, Length  time.Duration
}

// The full measurement, and a smoke test with meaningless figures. The warm-up
// gets the agents past the start of their sessions.
var (
	StandardBoard = Board{Teams: 20, TeamSize: 100, Viewers: 1000, Rate: 2000, QuestionEvery: questionEvery, WarmUp: 10 * time.Second, Length: 16 * time.Second}
	QuickBoard    = Board{Teams: 2, TeamSize: 50, Viewers: 2, Rate: 1000, QuestionEvery: questionEvery, WarmUp: 500 * time.Millisecond, Length: time.Second}
)

const (
	teamViewers = 10

	// boardToken lets agents claim their sessions. The relay listens only on loopback.
	boardToken = "board-benchmark-token"
)

// The measures of a Board.
var (
	viewersCores   = results.Measure{Name: "cores beyond ingest", Unit: results.Number}
	viewersBytes   = results.Measure{Name: "sent/s", Unit: results.Bytes}
	viewersLag     = results.Measure{Name: "client's lag, p99", Unit: results.Nanos}
	lastViewerP90  = results.Measure{Name: "p90", Unit: results.Nanos}
	questionsAsked = results.Measure{Name: "questions", Unit: results.Count}
	listedSessions = results.Measure{Name: "sessions at the end", Unit: results.Count}
	decodedViewers = results.Measure{Name: "decoded viewers", Unit: results.Count}
	extraSnapshots = results.Measure{Name: "snapshots after falling behind", Unit: results.Count}
)

// audience is who watches during one part.
type audience struct {
	title   string
	viewers int
	rows    bool // or else events
	teams   bool // each viewer sees one
	users   bool // each viewer has her own token, which shows one agent
}

// noViewers plays first, and shows what ingest alone costs.
var noViewers = audience{title: "nobody watches"}

func (a audience) key() results.Key { return results.Key{Load: a.title, Server: server.Sluice().Name} }

// Benchmark returns the benchmark. Each audience plays once, on a new relay. More rounds
// measure that many times as long, which spares their warm-ups.
func (b Board) Benchmark(rounds int) (runner.Benchmark, error) {
	if b.Viewers < 1 || b.QuestionEvery < 1 {
		return runner.Benchmark{}, fmt.Errorf("%w: the viewers (%d) and the events for each question (%d) must be at least 1", runner.ErrOptions, b.Viewers, b.QuestionEvery)
	}
	b.Length *= time.Duration(max(rounds, 1))
	rows := audience{title: fmt.Sprint(b.Viewers, " viewers of all rows"), viewers: b.Viewers, rows: true}
	events := audience{title: fmt.Sprint(b.Viewers, " viewers of all events"), viewers: b.Viewers}
	teams := audience{title: fmt.Sprint(teamViewers*b.Viewers, " viewers of rows in ", b.Teams, " teams"), viewers: teamViewers * b.Viewers, rows: true, teams: true}
	users := audience{title: fmt.Sprint(b.agents(), " viewers of rows, each with her own token"), viewers: b.agents(), rows: true, users: true}
	whole := runner.Benchmark{Layout: b.layout(rows, events)}
	makeScripts := sync.OnceValues(b.scripts)
	for _, a := range []audience{noViewers, rows, events, teams, users} {
		whole.Loads = append(whole.Loads, b.loadOf(a, makeScripts))
	}
	_, err := readLimits().fit(b.agents()+max(teams.viewers, users.viewers), 1)
	return whole, err
}

func (b Board) layout(rows, events audience) results.Layout {
	l := results.Layout{Name: "board", Title: "Viewers of the session list", Method: fmt.Sprintf(
		"%d agents of the demo publish %.0f events a second, each on its own WebSocket. At most 1 in %d is a question.\n"+
			"Each load runs on a new relay for %v, after a warm-up of %v. Viewers use WebSockets without compression, and events have no delay.\n"+
			"A viewer's own token has a filter that selects one agent's sessions.",
		b.agents(), b.Rate, b.QuestionEvery, b.Length, b.WarmUp)}
	cost := []results.Measure{results.Cores, viewersCores, viewersBytes}
	for _, m := range cost {
		l.Goals = append(l.Goals, results.Goal{Title: "all rows against all events: " + m.Name, Measure: m, Of: rows.key(), Against: []results.Key{events.key()}})
	}
	l.Tables = []results.Table{{Title: "The relay's cost", Measures: cost}, {
		Title:    "A question to its last viewer",
		Note:     "One thread reads for all viewers, and its lag is part of these times.",
		Measures: []results.Measure{results.P50, lastViewerP90, results.P99, results.Slowest, questionsAsked, viewersLag},
	}, {
		Title:    "Rows",
		Note:     "One viewer of all rows, or one in each team, is decoded, and must end with the rows of /sessions. Those include subagents and ended sessions.",
		Measures: []results.Measure{listedSessions, decodedViewers, extraSnapshots},
	}}
	return l
}

func (b Board) agents() int { return b.Teams * b.TeamSize }

func (b Board) loadOf(a audience, makeScripts func() (scripts, error)) runner.Load {
	loops := max(runtime.NumCPU()-1, 1) // the client's thread keeps a core
	relay := server.Sluice(fmt.Sprint("SLUICE_LOOPS=", loops), fmt.Sprint("AEP_MAX_SESSIONS=", sessions.MaxLimit), "AEP_TOKEN="+boardToken)
	var tokens []string // of the running relay
	if a.users {
		relay.Prepare = func(_ context.Context, s *server.Server) (env []string, err error) {
			access := filepath.Join(s.Dir, "access.toml")
			tokens, err = userTokens(access, a.viewers)
			return []string{"SLUICE_ACCESS=" + access}, err
		}
	}
	return runner.Load{Name: a.title, Servers: []server.Spec{relay}, Once: true, Open: runner.EachRound(func(ctx context.Context, t *runner.Trial) error {
		s, err := makeScripts()
		if err != nil {
			return err
		}
		return b.measure(ctx, t, a, tokens, s)
	})}
}

// measure plays the scripts to an audience, and checks what that has received.
func (b Board) measure(ctx context.Context, t *runner.Trial, a audience, tokens []string, s scripts) error {
	members, witnesses := b.members(a, tokens)
	crowd, err := load.NewCrowd(ctx, load.Options{Addr: t.Server.Addr, Timeout: time.Minute}, b.agents(), members)
	if err != nil {
		return err
	}
	defer crowd.Close()
	s.measured.Last = make([]time.Duration, len(s.measured.Events))
	tally, used, err := s.play(ctx, t, crowd, "board-"+a.title)
	if err != nil {
		return err
	}
	cores := used.Seconds() / b.Length.Seconds()
	values := []results.Value{results.Cores.Of(cores)}
	if a.viewers == 0 {
		t.Record(a.title, values...)
		return nil
	}
	if ingest := t.Results().Series(noViewers.key(), results.Cores); len(ingest) > 0 {
		values = append(values, viewersCores.Of(cores-ingest.Median()))
	}
	values = append(values, viewersBytes.Of(float64(tally.Bytes)/b.Length.Seconds()), viewersLag.Time(tally.Lag.Quantile(0.99)))
	t.Record(a.title, append(values, lastViewers(s.measured)...)...)
	wrong := tally.Foreign + tally.Corrupt
	if !a.rows { // each row repeats its open questions
		wrong += tally.Repeated + tally.Disordered
	}
	if wrong > 0 {
		return fmt.Errorf("%d of %d deliveries are wrong", wrong, tally.Expected)
	}
	if missing := tally.Expected - tally.Deliveries; missing+tally.ConnsLost > 0 {
		t.Note(a.title, fmt.Sprintf("**overloaded, so its figures are too low**: %d of %d deliveries missing, %d connections lost", missing, tally.Expected, tally.ConnsLost))
	}
	if !a.rows {
		return nil
	}
	listed, snapshots, err := checkRows(ctx, crowd, t.Server.Addr, witnesses)
	if err == nil {
		t.Record(a.title, listedSessions.Of(float64(listed)), decodedViewers.Of(float64(len(witnesses))), extraSnapshots.Of(float64(snapshots)))
	}
	return err
}

// play returns the tally of the measured script, and the CPU time that the relay
// used until its last delivery.
func (s scripts) play(ctx context.Context, t *runner.Trial, crowd *load.Crowd, profile string) (tally *load.Tally, used time.Duration, _ error) {
	runtime.GC() // now, rather than during the measurement
	s.warmUp.Start = time.Now()
	before, err := crowd.Play(ctx, s.warmUp)
	if err != nil {
		return nil, 0, err
	}
	defer t.Profile(profile)()
	used, err = t.Server.CPUDuring(func() (err error) {
		s.measured.Start = time.Now()
		tally, err = crowd.Play(ctx, s.measured)
		return err
	})
	if err == nil {
		tally.ConnsLost += before.ConnsLost
		tally.Repeated = max(tally.Repeated-(before.Expected-before.Deliveries), 0) // those are only late
	}
	return tally, used, err
}

// members returns the agents and viewers, and the witnesses among the viewers of rows.
// tokens are the viewers' own, if they have any.
func (b Board) members(a audience, tokens []string) (members []load.Member, witnesses []*witness) {
	accepts, _ := json.Marshal(fleet.Accepts()) // strings always marshal
	request := load.Upgrade("/socket", boardToken)
	hello := load.Messages(`{"type":"hello","versions":["0.1"],"role":"emitter","capabilities":{"control":{"accepts":` + string(accepts) + `}}}`)
	for agent := range b.agents() {
		members = append(members, load.Member{Request: request, After: hello, Ready: `"hello"`, From: int32(agent), Publishes: true})
	}
	for i := range a.viewers {
		m, filter := load.Member{To: int32(b.agents()), Categories: 1<<load.Categories - 1}, sessions.Filter{}
		if team := i % b.Teams; a.teams {
			m.From = int32(team * b.TeamSize)
			m.To = int32((team + 1) * b.TeamSize)
			filter["project"] = []string{name('t', team)}
		}
		token := boardToken
		if a.users {
			token = tokens[i]
			m.From, m.To = int32(i), int32(i+1)
		}
		sluice{}.greet(&m, role{part: followsEverything}, token)
		if a.rows {
			text, _ := json.Marshal(filter)
			m.After = load.Messages(consumerHello, `{"type":"watch","id":"w","filter":`+string(text)+`}`)
			m.Ready = `"` + sessions.SnapshotEnd + `"`
			m.Categories, m.Packed = 1<<categoryQuestion, true // a row holds its questions whole
		}
		firstOfTeam := (a.teams && i < b.Teams) || (a.users && i%b.TeamSize == 0)
		if a.rows && (i == 0 || firstOfTeam) {
			w := &witness{token: token, filter: filter}
			m.Copy, witnesses = &w.frames, append(witnesses, w)
		}
		members = append(members, m)
	}
	return members, witnesses
}

// lastViewers returns how long the questions of a script took to their last viewer.
func lastViewers(s load.Script) []results.Value {
	var times []time.Duration
	for i, cue := range s.Events {
		if cue.Category == categoryQuestion && s.Last[i] > 0 {
			times = append(times, s.Last[i])
		}
	}
	n := len(times)
	slices.Sort(times)
	if n == 0 {
		return []results.Value{questionsAsked.Of(0)}
	}
	return []results.Value{
		results.P50.Time(times[n/2]), lastViewerP90.Time(times[n*9/10]), results.P99.Time(times[n*99/100]),
		results.Slowest.Time(times[n-1]), questionsAsked.Of(float64(n)),
	}
}
