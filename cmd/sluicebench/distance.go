package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/distanceload"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// The bounds of an added delay. strace counts in microseconds, and beyond a second a server
// would not start in time.
const minDelay, maxDelay = time.Microsecond, time.Second

const distanceHelp = `Measures the relay's highest rate and its questions with a slow disk and a distant NATS,
beside NATS JetStream on the same disk. Then measures a reader on four links, beside a
plain TCP copy. A row that needs root or a missing tool is left out, with a message.
The report is written to distance.md in the --out directory.`

func distanceEntry() entry {
	return entry{
		name: "distance", usage: "measure slow disks, a distant NATS and far links", help: distanceHelp,
		flags: []cli.Flag{
			&cli.StringSliceFlag{Name: flagOnly, Usage: "run only the loads that match `PATTERN`, such as 'sync-*'; may be repeated"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			return distanceload.Benchmark(sizes(o, distanceload.Standard, distanceload.Quick), cmd.StringSlice(flagOnly))
		},
	}
}

func delayFlag(name, usage string) cli.Flag {
	return &cmdline.DurationFlag{Name: name, Usage: usage, HideDefault: true, Validator: func(d time.Duration) error {
		if d != 0 && (d < minDelay || d > maxDelay) {
			return fmt.Errorf("it must be 0, or between %v and %v", minDelay, maxDelay)
		}
		return nil
	}}
}

func linkFlag() cli.Flag {
	return &cli.StringFlag{
		Name:  flagLink,
		Usage: "reach each server over the `LINK` near, far, phone or slow, in a private network (needs root, unshare and ip)",
		Validator: func(name string) error {
			_, err := server.LinkNamed(name)
			return err
		},
	}
}

// distanceOf reads the flags of distance.
func distanceOf(cmd *cli.Command) server.Distance {
	link, _ := server.LinkNamed(cmd.String(flagLink)) // without the flag, there is none
	return server.Distance{Sync: cmd.Duration(flagSlowSync), NATS: cmd.Duration(flagNATSRTT), Link: link}
}

// readSQLite names the benchmarks that read or copy a history's files, which a cluster lacks.
var readSQLite = []string{"chat", "age"}

// checkDistance refuses a distance that a benchmark cannot have.
func checkDistance(benchmark string, d server.Distance) error {
	if d.NATS > 0 && slices.Contains(readSQLite, benchmark) {
		return fmt.Errorf("%w: %s measures a history in SQLite, so --%s does not apply", runner.ErrOptions, benchmark, flagNATSRTT)
	}
	return nil
}

// isolateForLinks starts the program again in a private network, if any server has a link.
func (a *app) isolateForLinks(b runner.Benchmark, o *runner.Options) error {
	hasLink := func(s server.Spec) bool { return s.Distance.Link.Name != "" || o.Distance.Link.Name != "" }
	needed := slices.ContainsFunc(b.Loads, func(l runner.Load) bool { return slices.ContainsFunc(l.Servers, hasLink) })
	if !needed || a.isolate == nil {
		return nil
	}
	return a.isolate()
}
