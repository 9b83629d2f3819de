package main

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const (
	fleetClient  = "fleet-client"
	flagOverload = "overload"
	flagRate     = "rate"
	flagStep     = "step"
)

const fleetHelp = `Compares the relay with NATS JetStream, Centrifugo and a Bun script under two loads.
For each, it measures CPU, bytes and writes at fixed rates, finds the highest rate that
the server sustains, and then offers it 1.5 times as much. The servers alternate for
three rounds, which takes about 16 minutes. Writes fleet.md, fleet.json, fleet.svg and
fleet-latency.svg to the --out directory, even if a part fails or the run is interrupted.

A part is a server, SERVER-FORM, or one of these. The default is usual.

   usual       The next three, without the variants and bun-deflate.
   deployed    Teams: 2,000 agents in 20 teams publish single events to 10,000 consumers,
               with TLS and a history. The p99 of routine events must stay under 1 s, and
               that of questions under 100 ms.
   streams     500 agents send events of 300 bytes, each to two viewers, with TLS and a
               history. The p99 must stay under 250 ms.
   large       One step of deployed on the relay and Bun, with as many consumers as the
               limit of descriptors allows, up to 50,000.
   variants    The deployed relay without a delay, under both loads, and with consumers that
               follow as the public clients do: over SSE, with a cursor and a signed token,
               without gzip and with it.
   plain, tls  The load of deployed, in memory.
   flood       One fleet floods, as in "sluicebench neighbours --only sockets".

The servers are sluice-delay, nats, centrifugo and bun-delay, and on request sluice (no
delay), sluice-sse, sluice-gzip and bun-deflate (only deployed), and bun (only in memory).
"make peers" installs the peers; missing ones are skipped.

   sluicebench fleet --only usual,variants
   sluicebench fleet --only streams
   sluicebench fleet --only sluice-delay-deployed,bun-delay-deployed
   sluicebench fleet --only sluice-delay-streams --rates 30000 --overload
   sluicebench fleet --only '*'
   sluicebench fleet --only sluice-delay-deployed --rates 1000 --step 8s --profile
   sluicebench fleet --only sluice-delay-plain --consumers 1000000`

func (a *app) fleetCommand() *cli.Command {
	var failed error
	cmd := a.suite("fleet", "measure the relay and its peers under teams of agents, and under streams", fleetHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			var results *fleetload.Results
			if results, failed = a.runFleet(ctx, cmd); results == nil {
				return failed
			}
			failed = errors.Join(failed, results.WriteFiles(cmd.String(flagOut)))
			return results.WriteMarkdown(out)
		},
		peersFlag(),
		&cli.StringSliceFlag{Name: flagOnly, Usage: "run only these comma-separated `PARTS`"},
		&cli.IntFlag{Name: "consumers", Value: fleetload.StandardConsumers, Usage: "scale the teams to `N` consumers"},
		&cli.IntFlag{Name: "clients", Usage: "`N` client processes", DefaultText: "half the cores"},
		&cli.FloatSliceFlag{Name: flagRate, Aliases: []string{"rates"}, Usage: "measure these comma-separated `RATES`, in events a second, instead of searching; one round unless --rounds is given"},
		&cli.BoolFlag{Name: flagOverload, Usage: "with --rates, take the last for the highest rate, and offer deployed servers 1.5 times as much"},
		&cmdline.DurationFlag{Name: flagStep, Value: fleetload.Standard.Step, Usage: "`DURATION` of each rate"},
		&cli.BoolFlag{Name: "profile", Usage: "also write profiles of the relay and the client, for each part's last step"},
	)
	return failingAfterReport(cmd, &failed)
}

// failingAfterReport makes a command return *failed once it has written its report.
func failingAfterReport(cmd *cli.Command, failed *error) *cli.Command {
	action := cmd.Action
	cmd.Action = func(ctx context.Context, cmd *cli.Command) error {
		if err := action(ctx, cmd); err != nil {
			return err
		}
		return *failed
	}
	return cmd
}

func (a *app) runFleet(ctx context.Context, cmd *cli.Command) (*fleetload.Results, error) {
	o := sheetOptions(cmd, fleetload.Standard, fleetload.Quick)
	o.Peers, o.Only = cmd.String(flagPeers), cmd.StringSlice(flagOnly)
	if cmd.IsSet("consumers") {
		o.Consumers = cmd.Int("consumers")
	}
	if cmd.IsSet("clients") {
		o.Clients = cmd.Int("clients")
	}
	if cmd.IsSet(flagRate) {
		o.Rates = cmd.FloatSlice(flagRate)
		o.Rounds = max(cmd.Int(flagRounds), 1)
	}
	if cmd.IsSet(flagOverload) {
		o.Overload = cmd.Bool(flagOverload)
	}
	if cmd.IsSet(flagStep) {
		o.Step = cmd.Duration(flagStep)
	}
	if cmd.IsSet(flagStep) || o.Consumers > fleetload.StandardConsumers {
		o.Budget = 0
	}
	r := recorderFor(cmd, &o)
	results, err := a.playFleet(ctx, cmd, o)
	return results, errors.Join(err, r.err)
}

// recorderFor applies --profile.
func recorderFor(cmd *cli.Command, o *fleetload.Options) *recorder {
	r := &recorder{dir: cmd.String(flagOut), length: max(o.Step, time.Second)}
	if cmd.Bool("profile") {
		o.During, o.ClientProfiles = r.record, r.dir
	}
	return r
}

// applyFleetFlags applies --relay, --env and --out, and names the client.
func (a *app) applyFleetFlags(cmd *cli.Command, o *fleetload.Options) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	o.Relay = cmd.String(flagRelay)
	o.Env = cmd.StringSlice(flagEnv)
	o.Client = []string{self, fleetClient}
	o.Progress = a.stderr
	return os.MkdirAll(cmd.String(flagOut), 0o755)
}

// playFleet runs the loads with the common flags.
func (a *app) playFleet(ctx context.Context, cmd *cli.Command, o fleetload.Options) (*fleetload.Results, error) {
	if err := a.applyFleetFlags(cmd, &o); err != nil {
		return nil, err
	}
	results, err := fleetload.Run(ctx, o)
	if errors.Is(err, fleetload.ErrOptions) {
		return nil, cmdline.UsageError{Err: err}
	}
	return results, err
}

// fleetClientCommand is a client process of the fleet command.
func (a *app) fleetClientCommand() *cli.Command {
	return &cli.Command{
		Name:   fleetClient,
		Hidden: true,
		Action: func(ctx context.Context, _ *cli.Command) error { return fleetload.Client(ctx, os.Stdin, a.stdout) },
	}
}
