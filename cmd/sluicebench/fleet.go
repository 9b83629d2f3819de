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

const fleetHelp = `2,000 agents in 20 teams publish single events to 10,000 consumers. For each
server and form, it measures CPU, bytes and writes at fixed rates, and finds the
highest rate at which the p99 of routine events stays under 1 s and that of questions
under 100 ms. A deployed server is then offered 1.5 times its highest rate. The servers
alternate for three rounds. Then one fleet floods, as in
"sluicebench neighbours --only sockets".
Writes fleet.md, fleet.json and fleet.svg to the --out directory.

The forms are deployed (TLS, tokens, a history, compression and pings), and plain and
tls, which are in memory. The form streams is deployed too, with another load: 500
agents of one fleet send events of 300 bytes without pings, each to two viewers with
a delay of 50 ms. Its p99 must stay under 250 ms.

The servers are sluice-delay, bun-delay and bun-deflate, and on request sluice, bun,
nats and centrifugo, which run only in memory. "make peers" installs the peers;
missing ones are skipped. A part is a server, a form, SERVER-FORM or flood.

   sluicebench fleet --only deployed
   sluicebench fleet --only streams
   sluicebench fleet --only sluice-delay-streams --rates 30000 --overload
   sluicebench fleet --only '*'
   sluicebench fleet --only sluice-delay-deployed --rates 1000 --step 8s --profile
   sluicebench fleet --only sluice-delay-plain --consumers 1000000`

func (a *app) fleetCommand() *cli.Command {
	var failed error
	cmd := a.suite("fleet", "measure the relay and its peers under a fleet of agents", fleetHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			var results *fleetload.Results
			if results, failed = a.runFleet(ctx, cmd); results == nil {
				return failed
			}
			return errors.Join(results.WriteFiles(cmd.String(flagOut)), results.WriteMarkdown(out))
		},
		peersFlag(),
		&cli.StringSliceFlag{Name: flagOnly, Usage: "run only these comma-separated `PARTS`"},
		&cli.IntFlag{Name: "consumers", Value: fleetload.StandardConsumers, Usage: "scale the fleet to `N` consumers"},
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
	o.Relay, o.Env, o.Client, o.Progress = cmd.String(flagRelay), cmd.StringSlice(flagEnv), []string{self, fleetClient}, a.stderr
	return os.MkdirAll(cmd.String(flagOut), 0o755)
}

// playFleet runs the fleet with the common flags.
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
