package main

import (
	"fmt"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

const ageHelp = `Fills a history with small rows of 40 fleets until it has turned over, and measures these parts:

   burst     CPU time and bytes written, on that history and on an empty one
   cold      the disk's requests for a backup, a start and a scan, with the file out of the cache
   idle      wake-ups and CPU time of a relay without events, alone and with subscribers
   streams   the highest rate on a full and on an empty history, beside NATS JetStream
   buffers   the streams' latency with 1 GiB of replay buffers, during a garbage collection and after it

Set TMPDIR to choose the disk. A figure that cannot be counted there is left out, with a
message. The report is written to age.md in the --out directory.`

func ageEntry() entry {
	return entry{
		name: "age", usage: "measure a full history, full buffers, a cold file and an idle relay", help: ageHelp,
		flags: []cli.Flag{
			&cli.StringSliceFlag{Name: flagOnly, Usage: "run only these comma-separated `PARTS`"},
			&cli.StringFlag{Name: "size", Value: "128MiB", Usage: "`SIZE` of the full history"},
			&cmdline.DurationFlag{Name: "window", Value: fleetload.StandardAge.Window, Usage: "watch an idle relay for this `DURATION`"},
			&cmdline.DurationFlag{Name: flagStep, Value: fleetload.StandardAge.Streams.Step, Usage: "`DURATION` of each rate of the streams"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (b runner.Benchmark, err error) {
			a := sizes(o, fleetload.StandardAge, fleetload.QuickAge)
			a.Only = cmd.StringSlice(flagOnly)
			applyFlag(cmd, "window", cmd.Duration, &a.Window)
			applyFlag(cmd, flagStep, cmd.Duration, &a.Streams.Step)
			if err := applyLogSize(cmd, "size", &a.Bytes); err != nil {
				return b, err
			}
			a.Streams.Client, err = fleetClientArgs()
			if err != nil {
				return b, err
			}
			return a.Benchmark()
		},
	}
}

// applyLogSize overrides the size of a history if its flag was given.
func applyLogSize(cmd *cli.Command, flag string, option *int64) error {
	if !cmd.IsSet(flag) {
		return nil
	}
	size, err := units.ParseSize(cmd.String(flag))
	if err != nil || size < 1<<20 {
		return fmt.Errorf("%w: --%s must be a size of at least 1MiB, not %q", runner.ErrOptions, flag, cmd.String(flag))
	}
	*option = size
	return nil
}
