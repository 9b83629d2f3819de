package main

import (
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/runner"
)

const latencyHelp = `Sends two events a second to 1,000, 5,000 and 10,000 WebSocket consumers, and to as many
as the limit on descriptors allows, up to 100,000. Measures p50, p99 and the last
delivery, and how much of each is the client's. The first round has all sizes, and two
more repeat the largest that all servers completed. That takes about 7 minutes. Writes
latency.md, latency.json and latency-by-consumers.svg to the --out directory.

The servers are sluice, nats, centrifugo, bun and floor, which is a bare loop of
write(2) without TLS. Missing ones are skipped. On request there are sluice-1, sluice-2
and sluice-4, with that many loops, and --base adds base.

   sluicebench latency --only sluice,base,bun --base old/sluice --consumers 10000 --rounds 5
   sluicebench latency --only sluice-1,sluice-2
   sluicebench latency --only sluice --consumers 10000 --rounds 1 --profile`

func latencyEntry() entry {
	return entry{
		name: "latency", usage: "measure one event's latency to all consumers, against their number", help: latencyHelp,
		flags: []cli.Flag{
			&cli.StringSliceFlag{Name: flagOnly, Usage: "run only these comma-separated `SERVERS`"},
			&cli.IntSliceFlag{Name: flagConsumers, Usage: "measure these comma-separated `NUMBERS` of consumers in every round"},
			&cli.StringFlag{Name: "base", Usage: "`PATH` to a second sluice binary to measure"},
			&cli.StringFlag{Name: flagRivals, Value: "bin/benchrivals", Usage: "`PATH` to the benchrivals binary, which has the floor"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			h := sizes(o, fleetload.StandardHeadline, fleetload.QuickHeadline)
			h.Only, h.Base = cmd.StringSlice(flagOnly), cmd.String("base")
			applyFlag(cmd, flagConsumers, cmd.IntSlice, &h.Sizes)
			o.ProfileLength = time.Duration(float64(h.Events) / h.Rate * float64(time.Second))
			return h.Benchmark()
		},
	}
}
