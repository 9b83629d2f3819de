package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// The flags that every benchmark has, and some that several have.
const (
	flagRelay         = "relay"
	flagPeers         = "peers"
	flagRivals        = "rivals"
	flagOut           = "out"
	flagEnv           = "env"
	flagQuick         = "quick"
	flagRounds        = "rounds"
	flagRev           = "revision"
	flagProfile       = "profile"
	flagProfileLength = "profile-length"
	flagSlowSync      = "slow-sync"
	flagNATSRTT       = "nats-rtt"
	flagLink          = "link"

	flagOnly      = "only"
	flagTargets   = "targets"
	flagConsumers = "consumers"
)

const (
	// One thread reads all sockets, so our own GC pauses would count as the server's latency.
	clientGCPercent = 400
	// profileLength is how much of each step --profile records, unless the benchmark chooses.
	profileLength = 2 * time.Second
)

// entry is one row of the table of benchmarks.
type entry struct {
	name, usage, help string
	flags             []cli.Flag // its own; one may replace a common flag of the same name

	// data and page name the JSON file and the report, without extension, if name does not.
	data, page string

	// benchmark applies the entry's own flags. It may change the options.
	benchmark func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error)
}

func commonFlags() []cli.Flag {
	return []cli.Flag{
		relayFlag(),
		&cli.StringFlag{Name: flagPeers, Value: "bin/peers", Usage: "`DIR` with the peers and their settings"},
		&cli.StringFlag{Name: flagOut, Value: "bench/out", Usage: "`DIR` for the report"},
		&cli.StringSliceFlag{Name: flagEnv, Usage: "set `NAME=VALUE` in the relay's environment; may be repeated"},
		&cli.BoolFlag{Name: flagQuick, Usage: "run a short smoke test of each kind of load"},
		&cli.IntFlag{Name: flagRounds, Usage: "run `N` rounds instead of the default", HideDefault: true},
		&cli.StringFlag{Name: flagRev, Usage: "`REV` to name in the report", DefaultText: "the relay's own"},
		&cli.BoolFlag{Name: flagProfile, Usage: "also write profiles of the relay to the --out directory"},
		&cmdline.DurationFlag{Name: flagProfileLength, Usage: "`DURATION` of each profile, in whole seconds", DefaultText: "about a step"},
		delayFlag(flagSlowSync, "add this `DURATION` to each sync of a server's disk (needs strace)"),
		delayFlag(flagNATSRTT, "keep each relay's history in a NATS with a round trip of `DURATION`"),
		linkFlag(),
	}
}

// withCommonFlags adds to a command's own flags the common ones that it neither has nor leaves out.
func withCommonFlags(own []cli.Flag, without ...string) []cli.Flag {
	for _, f := range own {
		without = append(without, f.Names()[0])
	}
	common := slices.DeleteFunc(commonFlags(), func(f cli.Flag) bool { return slices.Contains(without, f.Names()[0]) })
	return append(own, common...)
}

// benchmarkCommand returns the command of an entry.
func (a *app) benchmarkCommand(e entry) *cli.Command {
	return &cli.Command{
		Name: e.name, Usage: e.usage, Description: e.help, Flags: withCommonFlags(e.flags),
		Action: interruptible(func(ctx context.Context, cmd *cli.Command) error { return a.runEntry(ctx, cmd, e) }),
	}
}

// runEntry runs a benchmark, writes its files and prints its report, even if a part has failed.
func (a *app) runEntry(ctx context.Context, cmd *cli.Command, e entry) error {
	debug.SetGCPercent(clientGCPercent)
	o := a.commonOptions(cmd)
	dir := cmd.String(flagOut)
	data, page := cmp.Or(e.data, e.name), cmp.Or(e.page, e.name)
	if err := checkDistance(e.name, o.Distance); err != nil {
		return usageError(err)
	}
	b, err := e.benchmark(cmd, &o)
	if err != nil {
		return usageError(err)
	}
	applyFlag(cmd, flagProfileLength, cmd.Duration, &o.ProfileLength)
	if err := a.isolateForLinks(b, &o); err != nil {
		return err
	}
	if o.Revision == "" {
		o.Revision = revisionOf(ctx, o.Relay)
	}
	run, failed := runner.Run(ctx, b, o)
	if run == nil {
		return usageError(failed)
	}
	if err := run.Write(dir, data, page); err != nil {
		return errors.Join(err, failed)
	}
	return errors.Join(a.print(run, filepath.Join(dir, page+".md")), failed)
}

// commonOptions reads the commonFlags.
func (a *app) commonOptions(cmd *cli.Command) runner.Options {
	o := runner.Options{
		Options: server.Options{
			Relay: cmd.String(flagRelay), Rivals: cmd.String(flagRivals), Peers: cmd.String(flagPeers), Env: cmd.StringSlice(flagEnv),
			Distance: distanceOf(cmd),
		},
		Rounds: cmd.Int(flagRounds), Quick: cmd.Bool(flagQuick), Revision: cmd.String(flagRev),
		Progress: a.stderr, ProfileLength: profileLength,
	}
	if cmd.Bool(flagProfile) {
		o.ProfileDir = cmd.String(flagOut)
	}
	return o
}

func (a *app) print(run *results.Run, file string) error {
	_, err := fmt.Fprintf(a.stdout, "%s\nThis report is in %s.\n", run.Markdown(), file)
	return err
}

// revisionOf returns what a relay says of its version, or "".
func revisionOf(ctx context.Context, relay string) string {
	text, _ := exec.CommandContext(ctx, relay, "--version").Output() // the run reports a missing relay
	line, _, _ := strings.Cut(string(text), "\n")
	return strings.TrimPrefix(line, "sluice version ")
}

// usageError marks runner.ErrOptions as a wrong command line.
func usageError(err error) error {
	if errors.Is(err, runner.ErrOptions) {
		return cmdline.UsageError{Err: err}
	}
	return err
}

// sizes returns a benchmark's usual sizes, or those of its smoke test.
func sizes[T any](o *runner.Options, usual, quick T) T {
	if o.Quick {
		return quick
	}
	return usual
}

// applyFlag overrides an option if its flag was given.
func applyFlag[T any](cmd *cli.Command, name string, value func(string) T, option *T) {
	if cmd.IsSet(name) {
		*option = value(name)
	}
}

// findProgram fails if a path is given and names no program. The runner would only note that.
func findProgram(path string) (err error) {
	if path != "" {
		_, err = exec.LookPath(path)
	}
	return err
}
