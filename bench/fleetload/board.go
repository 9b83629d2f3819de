package fleetload

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/report"
	"github.com/sluice-relay/sluice/bench/scenario"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
)

// Board measures viewers of the session list, and compares them with viewers that
// follow all events.
type Board struct {
	Rounds          int
	Teams, TeamSize int     // of agents
	Viewers         int     // of the whole fleet; teams have teamViewers times as many in all
	Rate            float64 // events per second
	QuestionEvery   int     // at most one in this many events is a question; the demo asks more often than agents do
	WarmUp, Length  time.Duration
}

// The full measurement, and a smoke test with meaningless figures. The warm-up
// gets the agents past the start of their sessions.
var (
	StandardBoard = Board{Rounds: 1, Teams: 20, TeamSize: 100, Viewers: 1000, Rate: 2000, QuestionEvery: questionEvery, WarmUp: 10 * time.Second, Length: 16 * time.Second}
	QuickBoard    = Board{Rounds: 1, Teams: 2, TeamSize: 50, Viewers: 2, Rate: 1000, QuestionEvery: questionEvery, WarmUp: 500 * time.Millisecond, Length: time.Second}
)

const (
	teamViewers = 10

	// boardToken lets agents claim their sessions. The relay listens only on loopback.
	boardToken = "board-benchmark-token"
)

// audience is who watches during one part.
type audience struct {
	title   string
	viewers int
	rows    bool // or else events
	teams   bool // each viewer sees one
	users   bool // each viewer has her own token, which shows one agent
}

// cost is what an audience takes of the relay.
type cost struct{ cores, bytesPerSecond float64 }

// WithRounds returns a copy that measures n times as long.
func (b Board) WithRounds(n int) Board {
	b.Rounds = n
	return b
}

// Run writes a Markdown report to out. It uses the relay, its environment and the
// progress of o.
func (b Board) Run(ctx context.Context, o Options, out io.Writer) error {
	if b.Viewers < 1 || b.QuestionEvery < 1 {
		return fmt.Errorf("%w: the viewers (%d) and the events for each question (%d) must be at least 1", ErrOptions, b.Viewers, b.QuestionEvery)
	}
	if _, err := readLimits().fit(b.agents()+max(teamViewers*b.Viewers, b.agents()), 1); err != nil {
		return err
	}
	b.Length *= time.Duration(b.Rounds)
	sheet := &harness.Sheet{Progress: o.Progress}
	scripts, err := b.scripts()
	if err != nil {
		return err
	}
	var costs []cost
	for _, a := range []audience{
		{title: "nobody watches"},
		{title: fmt.Sprint(b.Viewers, " viewers of all rows"), viewers: b.Viewers, rows: true},
		{title: fmt.Sprint(b.Viewers, " viewers of all events"), viewers: b.Viewers},
		{title: fmt.Sprint(teamViewers*b.Viewers, " viewers of rows in ", b.Teams, " teams"), viewers: teamViewers * b.Viewers, rows: true, teams: true},
		{title: fmt.Sprint(b.agents(), " viewers of rows, each with her own token"), viewers: b.agents(), rows: true, users: true},
	} {
		c, err := b.measure(ctx, o, a, scripts, sheet)
		if err != nil {
			return fmt.Errorf("%s: %w", a.title, err)
		}
		costs = append(costs, c)
	}
	const ratios = "all rows against all events"
	ingest := costs[0]
	rows := costs[1]
	events := costs[2]
	sheet.Add(ratios, "CPU", "%.3fx", rows.cores/events.cores)
	sheet.Add(ratios, "CPU beyond ingest", "%.3fx", (rows.cores-ingest.cores)/(events.cores-ingest.cores))
	sheet.Add(ratios, "bytes", "%.3fx", rows.bytesPerSecond/events.bytesPerSecond)
	return sheet.WriteReport(out, "Viewers of the session list", fmt.Sprintf(
		"%d agents of the demo publish %.0f events a second, each on its own WebSocket. At most 1 in %d is a question.\n"+
			"Each load runs on a new relay for %v, after a warm-up of %v. Viewers use WebSockets without compression, and events have no delay.\n"+
			"The relay's CPU includes ingest. One thread reads for all viewers, and its lag is part of a question's time.\n"+
			"A viewer's own token has a filter that selects one agent's sessions.\n"+
			"One viewer of all rows, or one in each team, is decoded, and must end with the rows of /sessions.",
		b.agents(), b.Rate, b.QuestionEvery, b.Length, b.WarmUp))
}

func (b Board) agents() int { return b.Teams * b.TeamSize }

// measure plays the scripts to an audience on a new relay, and adds its rows to the sheet.
func (b Board) measure(ctx context.Context, o Options, a audience, s scripts, sheet *harness.Sheet) (c cost, err error) {
	env := []string{ // the client's thread keeps a core, as in stage.open
		fmt.Sprint("SLUICE_LOOPS=", max(runtime.NumCPU()-1, 1)), fmt.Sprint("AEP_MAX_SESSIONS=", sessions.MaxLimit), "AEP_TOKEN=" + boardToken,
	}
	var tokens []string
	if a.users {
		dir, err := os.MkdirTemp("", "sluice-board-")
		if err != nil {
			return c, err
		}
		defer os.RemoveAll(dir)
		access := filepath.Join(dir, "access.toml")
		if tokens, err = userTokens(access, a.viewers); err != nil {
			return c, err
		}
		env = append(env, "SLUICE_ACCESS="+access)
	}
	relay, err := scenario.Launch(ctx, scenario.Options{Relay: o.Relay}, report.TargetSluice, false, append(env, o.Env...)...)
	if err != nil {
		return c, err
	}
	defer relay.Stop()
	members, witnesses := b.members(a, tokens)
	crowd, err := load.NewCrowd(ctx, load.Options{Addr: relay.Addr, Timeout: time.Minute}, b.agents(), members)
	if err != nil {
		return c, err
	}
	defer crowd.Close()
	s.measured.Last = make([]time.Duration, len(s.measured.Events))
	tally, used, err := s.play(ctx, crowd, relay.PID)
	if err != nil {
		return c, err
	}
	c = cost{used.Seconds() / b.Length.Seconds(), float64(tally.Bytes) / b.Length.Seconds()}
	sheet.Add(a.title, "the relay's CPU", "%.3f cores", c.cores)
	if a.viewers == 0 {
		return c, nil
	}
	if a.rows {
		tally.Repeated, tally.Disordered = 0, 0 // each row repeats its open questions
	}
	sheet.Add(a.title, "sent", "%.1f MB/s", c.bytesPerSecond/1e6)
	sheet.Add(a.title, "a question to its last viewer", "%s", lastViewers(s.measured))
	sheet.Add(a.title, "the client's lag, p99", "%s", millis(tally.Lag.Quantile(0.99)))
	if p := pointOf(b.Rate, b.Length, tally); p.wrong() > 0 {
		return c, fmt.Errorf("%w: %s", ErrRelay, p.faults())
	} else if !p.complete() {
		sheet.Add(a.title, "**overloaded, so these figures are too low**", "of %d: %s", tally.Expected, p.faults())
	}
	if !a.rows {
		return c, nil
	}
	listed, snapshots, err := checkRows(ctx, crowd, relay.Addr, witnesses)
	if err == nil {
		sheet.Add(a.title, "sessions at the end, with subagents and ended ones", "%d", listed)
		sheet.Add(a.title, "snapshots after falling behind", "%d for %d decoded viewers", snapshots, len(witnesses))
	}
	return c, err
}

// play returns the tally of the measured script, and the CPU time that the relay
// used until its last delivery.
func (s scripts) play(ctx context.Context, crowd *load.Crowd, pid int) (tally *load.Tally, used time.Duration, _ error) {
	runtime.GC() // now, rather than during the measurement
	s.warmUp.Start = time.Now()
	before, err := crowd.Play(ctx, s.warmUp)
	if err != nil {
		return nil, 0, err
	}
	used, err = harness.CPUDuring(pid, func() (err error) {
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
	request := scenario.Upgrade("/socket", boardToken)
	hello := messages(`{"type":"hello","versions":["0.1"],"role":"emitter","capabilities":{"control":{"accepts":` + string(accepts) + `}}}`)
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
			m.After = messages(consumerHello, `{"type":"watch","id":"w","filter":`+string(text)+`}`)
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

// lastViewers describes how long the questions of a script took to their last viewer.
func lastViewers(s load.Script) string {
	var times []time.Duration
	for i, cue := range s.Events {
		if cue.Category == categoryQuestion && s.Last[i] > 0 {
			times = append(times, s.Last[i])
		}
	}
	n := len(times)
	slices.Sort(times)
	if n == 0 {
		return "no question arrived"
	}
	return fmt.Sprintf("p50 %s, p90 %s, p99 %s, at most %s, of %d questions", millis(times[n/2]), millis(times[n*9/10]), millis(times[n*99/100]), millis(times[n-1]), n)
}
