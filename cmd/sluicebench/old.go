package main

import (
	"context"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// profileFleet records the relay in one step of a part of "sluicebench fleet".
func (a *app) profileFleet(ctx context.Context, cmd *cli.Command, f fleetload.Fleet) (err error) {
	f.Client, err = fleetClientArgs()
	if err != nil {
		return err
	}
	b, err := f.Benchmark()
	if err != nil {
		return usageError(err)
	}
	_, err = runner.Run(ctx, b, runner.Options{
		Options: server.Options{Relay: cmd.String(flagRelay), Env: cmd.StringSlice(flagEnv)},
		Rounds:  1, Progress: a.stderr, ProfileDir: cmd.String(flagOut), ProfileLength: cmd.Duration(flagLength),
	})
	return err
}
