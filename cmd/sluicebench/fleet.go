package main

import (
	"context"
	"os"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const (
	fleetClient      = "fleet-client"
	flagFleetClients = "clients"
	flagOverload     = "overload"
	flagRate         = "rate"
	flagStep         = "step"
)

const fleetHelp = `Compares the relay with NATS JetStream, Centrifugo and a Bun script under two loads.
For each, it measures CPU, bytes and writes at fixed rates, finds the highest rate that
the server sustains, and then offers it 1.5 times as much. The servers alternate for
three rounds, which takes about 16 minutes. Writes fleet.md, fleet.json, fleet.svg and
fleet-latency.svg to the --out directory, even if a part fails or the run is interrupted.

A part is a server, SERVER-FORM, or one of these. The default is usual.

   usual       The next four, without the variants and bun-deflate.
   fan-out     2,000 agents in 20 teams publish single events to 10,000 consumers,
               with TLS and a history. The p99 of routine events must stay under 1 s, and
               that of questions under 100 ms. In SERVER-FORM, its name is deployed.
   streams     500 agents send events of 300 bytes, each to two viewers, with TLS and a
               history. The p99 must stay under 250 ms.
   distant     The streams on the relay, with a sync of 2 ms (needs strace) and a second
               fleet, whose questions must stay under 100 ms.
   large       One step of fan-out on the relay and Bun, with as many consumers as the
               limit of descriptors allows, up to 50,000.
   variants    The deployed relay without a delay, under both loads, and with consumers that
               follow as the public clients do: over SSE, with a cursor and a signed token,
               without gzip and with it.
   plain, tls  The fan-out, in memory.

The servers are sluice-delay, nats, centrifugo and bun-delay, and on request sluice (no
delay), sluice-sse, sluice-gzip and bun-deflate (only fan-out), and bun (only in memory).
"make peers" installs the peers; missing ones are skipped.

   sluicebench fleet --only usual,variants
   sluicebench fleet --only streams
   sluicebench fleet --only sluice-delay-deployed,bun-delay-deployed
   sluicebench fleet --only sluice-delay-streams --rates 30000 --overload
   sluicebench fleet --only '*'
   sluicebench fleet --only sluice-delay-deployed --rates 1000 --step 8s --profile
   sluicebench fleet --only sluice-delay-plain --consumers 1000000`

func fleetEntry() entry {
	return entry{
		name: "fleet", usage: "measure the relay and its peers under fan-out and streams, with a delay and compression", help: fleetHelp,
		flags: []cli.Flag{
			&cli.StringSliceFlag{Name: flagOnly, Usage: "run only these comma-separated `PARTS`"},
			&cli.IntFlag{Name: flagConsumers, Value: fleetload.StandardConsumers, Usage: "scale the fan-out to `N` consumers"},
			&cli.IntFlag{Name: flagFleetClients, Usage: "`N` client processes", DefaultText: "half the cores"},
			&cli.FloatSliceFlag{Name: flagRate, Aliases: []string{"rates"}, Usage: "measure these comma-separated `RATES`, in events a second, instead of searching; one round unless --rounds is given"},
			&cli.BoolFlag{Name: flagOverload, Usage: "with --rates, take the last for the highest rate, and offer deployed servers 1.5 times as much"},
			&cmdline.DurationFlag{Name: flagStep, Value: fleetload.Standard.Step, Usage: "`DURATION` of each rate"},
			&cli.BoolFlag{Name: flagProfile, Usage: "also write profiles of the relay and the client, for each part's last step"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			f := sizes(o, fleetload.Standard, fleetload.Quick)
			applyFlag(cmd, flagConsumers, cmd.Int, &f.Consumers)
			applyFlag(cmd, flagFleetClients, cmd.Int, &f.Clients)
			applyFlag(cmd, flagOverload, cmd.Bool, &f.Overload)
			if cmd.IsSet(flagRate) {
				f.Rates, f.Rounds = cmd.FloatSlice(flagRate), 1
			}
			if cmd.IsSet(flagStep) || f.Consumers > fleetload.StandardConsumers {
				f.Budget = 0
			}
			if err := applyFleetFlags(cmd, o, &f); err != nil {
				return runner.Benchmark{}, err
			}
			return f.Benchmark()
		},
	}
}

// applyFleetFlags applies --only, --step and --profile, and names the client.
func applyFleetFlags(cmd *cli.Command, o *runner.Options, f *fleetload.Fleet) (err error) {
	f.Only = cmd.StringSlice(flagOnly)
	applyFlag(cmd, flagStep, cmd.Duration, &f.Step)
	o.ProfileLength, f.ClientProfiles = f.Step, o.ProfileDir
	f.Client, err = fleetClientArgs()
	return err
}

// fleetClientArgs returns the command line of a client process.
func fleetClientArgs() ([]string, error) {
	self, err := os.Executable()
	return []string{self, fleetClient}, err
}

// fleetClientCommand is a client process of the fleet command.
func (a *app) fleetClientCommand() *cli.Command {
	return &cli.Command{
		Name:   fleetClient,
		Hidden: true,
		Action: func(ctx context.Context, _ *cli.Command) error { return fleetload.Client(ctx, os.Stdin, a.stdout) },
	}
}
