package runner

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/server"
)

// Errors that callers may branch on.
var (
	// ErrOptions means that the options ask for nothing, or for the impossible.
	ErrOptions = errors.New("bad options")
	// ErrFailed comes with results: the relay did not run, or delivered incorrectly.
	ErrFailed = errors.New("the relay failed")
	// ErrOverloaded, from a Play, says that a server cannot carry the load. That fails no run.
	// After the first round, it saves the server the others.
	ErrOverloaded = errors.New("overloaded")
)

// Benchmark is what one command of sluicebench measures.
type Benchmark struct {
	results.Layout
	Rounds int // unless Options.Rounds is set
	Loads  []Load

	// Finish, if set, may add to the run before it is written, even if that was interrupted.
	Finish func(run *results.Run, own *results.Benchmark)
	// Close, if set, is called when Run returns. It removes what the loads have shared.
	Close func()
}

// Load is one thing that is done to each of some servers.
type Load struct {
	Name    string
	Servers []server.Spec

	// Rounds, if set, replaces the benchmark's. Options.Rounds overrides it, unless it is Once.
	Rounds int
	Once   bool

	// Keep is how many rounds the same processes serve. They then all run at the same time and
	// take turns in a fixed order, which suits many short rounds. With 0, each round starts each
	// server anew, and only one runs at a time.
	Keep int

	// Skip, if set, leaves a server out of a round.
	Skip func(server string, round int) bool

	// Open connects to a server that has just started, and returns what plays one round.
	Open func(ctx context.Context, t *Trial) (Play, error)
}

// Always is the Load.Keep of servers that serve all rounds.
const Always = 1 << 30

// Play measures one round.
type Play func(ctx context.Context) error

// EachRound returns the Load.Open of a load that has nothing to keep between rounds.
func EachRound(play func(ctx context.Context, t *Trial) error) func(context.Context, *Trial) (Play, error) {
	return func(_ context.Context, t *Trial) (Play, error) {
		return func(ctx context.Context) error { return play(ctx, t) }, nil
	}
}

// Options are the same for all benchmarks.
type Options struct {
	server.Options
	Rounds   int  // 0 leaves it to the benchmark
	Quick    bool // a smoke test: the benchmark chooses small sizes
	Revision string
	Progress io.Writer

	// ProfileDir, if set, gets profiles of the relay for the first ProfileLength of each step.
	ProfileDir    string
	ProfileLength time.Duration

	// Save, if set, gets the results so far after each round of each load.
	Save func(*results.Run)
}
