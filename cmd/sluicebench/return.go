package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const returnHelp = `Disconnects 10,000 readers with TLS and signed tokens while events keep coming, and
lets them resume. Measures the time until the last is current, the server's CPU time and
the slowest question, and checks that no event is missing. That takes a server about a
minute in each of three rounds. Writes return.md to the --out directory.

The servers are sluice, nats, centrifugo and centrifugo-redis, and on request
sluice-cluster, which has two nodes. "make peers" installs the peers, except redis-server;
missing ones are skipped. --base adds base. The first five cases run by default.

   away        The connections are reset, and the readers stay away for a while.
   restart     The server shuts down gracefully and starts again.
   flood       200 readers of a flood stop reading for 2 s.
   large       500 readers come back, and have missed three events of 900 kB.
   crowd       1,000 readers come back over links of 1 Mbit/s, and have missed 1 MB.
   steady      200 readers stop reading for 35,000 small events, and the load goes on.
   stragglers  As away, but the readers come back over 30 s.
   move        One node of sluice-cluster stops, and its readers go to the other.

The cases flood, large, crowd and steady each get a new server, and also report its peak of
memory and how many readers it disconnected. They have their own sizes. Unless you set
--limit, the crowd has 60 s and the others 30 s. A round of the first three takes about
4 minutes.

   sluicebench return --cases flood,large --base old/sluice
   sluicebench return --cases crowd --crowd 3000 --only sluice
   sluicebench return --only sluice --teams --cases away,stragglers,restart
   sluicebench return --only sluice-cluster --cases away,move
   sluicebench return --only sluice --cases restart --env SLUICE_DRAIN=10s
   sluicebench return --only sluice --rounds 1 --profile`

func returnEntry() entry {
	standard := fleetload.StandardReturn
	flags := []cli.Flag{
		&cli.StringSliceFlag{Name: flagOnly, Usage: "run only these comma-separated `SERVERS`"},
		&cli.StringSliceFlag{Name: "cases", Usage: "run these comma-separated `CASES`"},
		&cli.StringFlag{Name: "base", Usage: "`PATH` to a second sluice binary to measure"},
		&cli.IntFlag{Name: flagConsumers, Value: standard.Readers, Usage: "`N` readers"},
		&cli.BoolFlag{Name: "teams", Usage: "let two readers in five follow a team instead of a session, which is 40 times the deliveries"},
		&cli.FloatFlag{Name: "rate", Value: standard.Rate, Usage: "`N` events a second"},
		&cli.FloatFlag{Name: "flood-rate", Value: standard.Flood.Rate, Usage: "`N` events a second in the case flood"},
		&cli.FloatFlag{Name: "steady-rate", Value: standard.SteadyFlood.Rate, Usage: "`N` events a second in the case steady"},
		&cli.IntFlag{Name: "crowd", Value: standard.Crowd.Readers, Usage: "`N` readers in the case crowd"},
		&cmdline.DurationFlag{Name: "away", Value: standard.Away, Usage: "`DURATION` for which the readers stay away"},
		&cmdline.DurationFlag{Name: "spread", Value: standard.Spread, Usage: "`DURATION` within which they come back"},
		&cmdline.DurationFlag{Name: "limit", Value: standard.Limit, Usage: "`DURATION` after that until all must be current; it also bounds a shutdown"},
		&cli.BoolFlag{Name: flagProfile, Usage: "also write profiles of the relay, for the first 8 s of connecting and of each return"},
	}
	return entry{name: "return", usage: "measure readers that all come back at once", help: returnHelp, flags: flags, benchmark: returnBenchmark}
}

func returnBenchmark(cmd *cli.Command, common *runner.Options) (runner.Benchmark, error) {
	o := sizes(common, fleetload.StandardReturn, fleetload.QuickReturn)
	o.Base = cmd.String("base")
	if err := findProgram(o.Base); err != nil {
		return runner.Benchmark{}, err
	}
	o.Teams = cmd.Bool("teams")
	applyFlag(cmd, flagOnly, cmd.StringSlice, &o.Servers)
	applyFlag(cmd, "cases", cmd.StringSlice, &o.Cases)
	applyFlag(cmd, flagConsumers, cmd.Int, &o.Readers)
	applyFlag(cmd, "rate", cmd.Float, &o.Rate)
	applyFlag(cmd, "flood-rate", cmd.Float, &o.Flood.Rate)
	applyFlag(cmd, "steady-rate", cmd.Float, &o.SteadyFlood.Rate)
	applyFlag(cmd, "crowd", cmd.Int, &o.Crowd.Readers)
	applyFlag(cmd, "away", cmd.Duration, &o.Away)
	applyFlag(cmd, "spread", cmd.Duration, &o.Spread)
	applyFlag(cmd, "limit", cmd.Duration, &o.Limit)
	applyFlag(cmd, "limit", cmd.Duration, &o.Flood.Limit)
	applyFlag(cmd, "limit", cmd.Duration, &o.Large.Limit)
	applyFlag(cmd, "limit", cmd.Duration, &o.Crowd.Limit)
	applyFlag(cmd, "limit", cmd.Duration, &o.SteadyFlood.Limit)
	return o.Benchmark(common)
}
