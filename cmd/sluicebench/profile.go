package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/profiling"
	"github.com/sluice-relay/sluice/bench/scenario"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const flagLength = "length"

const profileHelp = `Runs loads against the relay and records its CPU, heap, lock and wait profiles
meanwhile, as LOAD.cpu.pprof and so on. Each run gets a new folder in the --out
directory, with a copy of the relay. Links there lead to the latest profiles. By default
it runs these loads on a deployed relay, which takes about three minutes:

   latency               one event at a time to 10,000 consumers, for 10 s
   fleet-delay-deployed  fan-out, with consumers on WebSockets
   fleet-sse-deployed    fan-out, with consumers that follow as the public clients do
   fleet-delay-streams   streams
   return                10,000 readers connect, stay away and come back, as in "sluicebench
                         return". Both arrivals are recorded for 8 s.

--only also takes fleet-deployed and fleet-streams, which have no delay, fleet-plain, fleet-tls,
fleet-delay-plain, fleet-delay-tls and the scenarios of "sluicebench list".

   sluicebench profile --only fanout-ws-10k-one --length 20s
   go tool pprof -http=: profiles/out/fleet-delay-deployed.cpu.pprof`

// usualProfiles make up the relay's profile for PGO.
var usualProfiles = []string{"latency", "fleet-delay-deployed", "fleet-sse-deployed", "fleet-delay-streams", "return"}

// profiled is a load that can be profiled: a benchmark's command line.
type profiled struct {
	name string
	args string
	// renames says that its profiles take its name. The others have names of their own.
	renames bool
}

// selectedLoads returns the loads that match a pattern, for profiles of that length.
func selectedLoads(patterns []string, length time.Duration) []profiled {
	loads := []profiled{
		{"latency", "latency --only sluice --consumers 10000", true},
		{"return", "return --only sluice --cases away", false},
	}
	for _, part := range []string{"plain", "tls", "delay-plain", "delay-tls", "deployed", "delay-deployed", "sse-deployed", "streams", "delay-streams"} {
		rate := 2500 // either rate keeps about one core busy in a deployed relay
		if strings.HasSuffix(part, "streams") {
			rate = 20_000
		}
		// The step is a second longer, so that the relay stays busy for the whole profile.
		args := fmt.Sprintf("fleet --only sluice-%s --rates %d --step %v --%s %v", part, rate, length+time.Second, flagProfileLength, length)
		loads = append(loads, profiled{"fleet-" + part, args, true})
	}
	for _, s := range scenario.Suite() {
		args := fmt.Sprintf("run --only %s --targets sluice --rivals= --%s %v", s.Name, flagProfileLength, length)
		loads = append(loads, profiled{s.Name, args, false})
	}
	return slices.DeleteFunc(loads, func(l profiled) bool { return !isSelected(l.name, patterns) })
}

func (a *app) profileCommand() *cli.Command {
	return &cli.Command{
		Name: "profile", Usage: "record profiles of the relay under load", Description: profileHelp,
		Flags: withCommonFlags([]cli.Flag{
			&cli.StringSliceFlag{Name: flagOnly, Value: usualProfiles, Usage: "run only loads that match `PATTERN`; may be repeated"},
			profilesFlag(),
			&cmdline.DurationFlag{Name: flagLength, Value: 20 * time.Second, Usage: "`DURATION` of the profiles of fan-out, streams and scenarios, at least 1s"},
		}, flagQuick, flagRounds, flagRev, flagProfile, flagProfileLength),
		Action: interruptible(a.runProfile),
	}
}

func profilesFlag() cli.Flag {
	return &cli.StringFlag{Name: flagOut, Value: "profiles/out", Usage: "`DIR` for the runs' folders"}
}

func (a *app) runProfile(ctx context.Context, cmd *cli.Command) error {
	length, relay := cmd.Duration(flagLength), cmd.String(flagRelay)
	if length < time.Second {
		return cmdline.UsageError{Err: fmt.Errorf("--%s %v is less than 1s", flagLength, length)}
	}
	loads := selectedLoads(cmd.StringSlice(flagOnly), length)
	if len(loads) == 0 {
		return cmdline.UsageError{Err: errors.New("nothing to run: see sluicebench profile --help for the loads")}
	}
	if cmd.IsSet(flagLink) && a.isolate != nil {
		if err := a.isolate(); err != nil {
			return err
		}
	}
	program, err := exec.LookPath(relay)
	if err != nil {
		return err
	}
	run, err := profiling.NewRun(cmd.String(flagOut), program, revisionOf(ctx, program), time.Now())
	if err != nil {
		return err
	}
	for _, l := range loads {
		if err := a.record(ctx, cmd, l, run); err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
	}
	_, err = fmt.Fprintln(a.stdout, "The profiles are in", run)
	return errors.Join(err, profiling.Publish(run))
}

// record runs a load's benchmark with the common flags of cmd, and moves the relay's profiles into run.
func (a *app) record(ctx context.Context, cmd *cli.Command, l profiled, run string) error {
	out, err := os.MkdirTemp(run, "recording")
	if err != nil {
		return err
	}
	defer os.RemoveAll(out)
	args := append(strings.Fields("sluicebench "+l.args), "--rounds=1", "--"+flagProfile, "--"+flagOut+"="+out)
	for _, f := range commonFlags() {
		name := f.Names()[0]
		switch {
		case name == flagOut || !cmd.IsSet(name):
		case name == flagEnv:
			for _, pair := range cmd.StringSlice(name) {
				args = append(args, "--"+name+"="+pair)
			}
		default:
			args = append(args, fmt.Sprint("--", name, "=", cmd.Value(name)))
		}
	}
	quiet := app{stdout: io.Discard, stderr: a.stderr}
	if err := quiet.command().Run(withoutParent{ctx}, args); err != nil {
		return err
	}
	files, err := os.ReadDir(out)
	recorded := false
	for _, file := range files {
		load, kind, _ := strings.Cut(file.Name(), ".")
		if l.renames {
			load = l.name
		}
		if strings.HasSuffix(kind, ".pprof") { // the client's profile names no kind
			err = errors.Join(err, os.Rename(filepath.Join(out, file.Name()), filepath.Join(run, load+"."+kind)))
			recorded = true
		}
	}
	if err == nil && !recorded {
		return errors.New("no profile was recorded: the load is idle, or was left out")
	}
	return err
}

// withoutParent hides a context's values. Package cli keeps the running command there, and would
// take another that is run with the same context for its subcommand.
type withoutParent struct{ context.Context }

func (withoutParent) Value(any) any { return nil }

func isSelected(load string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		match, _ := path.Match(pattern, load)
		return match
	})
}

const profileDiffHelp = `Subtracts the profiles of one run of "sluicebench profile" from those of another, with
pprof's -diff_base. Prints the functions that have changed most: a positive time is
one that the new run spends more. Without arguments, it compares the last two runs. It
adds up the loads that both have. Needs Go.

   sluicebench profile-diff --only latency --http localhost:0`

func (a *app) profileDiffCommand() *cli.Command {
	return &cli.Command{
		Name: "profile-diff", Usage: "show what changed between two runs of profile", Description: profileDiffHelp, ArgsUsage: "[OLD NEW]",
		Flags: []cli.Flag{
			profilesFlag(),
			&cli.StringSliceFlag{Name: flagOnly, Value: []string{"*"}, Usage: "compare only loads that match `PATTERN`; may be repeated"},
			&cli.StringFlag{Name: "kind", Value: "cpu", Usage: "`KIND` of profile: cpu, heap, mutex or block"},
			&cli.StringFlag{Name: "http", Usage: "then serve the difference at `HOST:PORT` and open a browser, until Ctrl-C"},
		},
		Action: a.runProfileDiff,
	}
}

func (a *app) runProfileDiff(ctx context.Context, cmd *cli.Command) (err error) {
	old, now := cmd.Args().Get(0), cmd.Args().Get(1)
	if cmd.Args().Present() {
		_, err = arguments(cmd, 2)
	} else {
		old, now, err = profiling.LastTwo(cmd.String(flagOut))
	}
	if err != nil {
		return err
	}
	// Some loads have several profiles, such as return-sluice-away.
	var patterns []string
	for _, pattern := range cmd.StringSlice(flagOnly) {
		patterns = append(patterns, pattern, pattern+"-*")
	}
	loads, before, after, err := profiling.Common(old, now, cmd.String("kind"), func(load string) bool { return isSelected(load, patterns) })
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "sluicebench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	ctx, release := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
	defer release()
	base := filepath.Join(dir, "base.pprof") // "go tool pprof" takes only one
	if err := a.pprof(ctx, before, "-proto", "-output="+base); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(a.stdout, "old: %s\nnew: %s\nloads: %s\n\n", old, now, strings.Join(loads, ", "))
	if err := a.pprof(ctx, after, "-diff_base="+base, "-top", "-nodecount=25"); err != nil || cmd.String("http") == "" {
		return err
	}
	return a.pprof(ctx, after, "-diff_base="+base, "-http="+cmd.String("http"))
}

// pprof runs "go tool pprof" until it ends or is interrupted.
func (a *app) pprof(ctx context.Context, files []string, flags ...string) error {
	c := exec.CommandContext(ctx, "go", slices.Concat([]string{"tool", "pprof"}, flags, files)...)
	c.Stdout, c.Stderr = a.stdout, a.stderr
	c.Cancel = func() error { return c.Process.Signal(os.Interrupt) } // go passes it on to pprof
	if err := c.Run(); ctx.Err() == nil {
		return err
	}
	return nil
}
