package main

import (
	"context"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/aepwsload"
)

func (a *app) aheadCommand() *cli.Command {
	return &cli.Command{
		Name:  "ahead",
		Usage: "publish 256 MiB faster than the disk, half-close, and check every answer",
		Flags: []cli.Flag{relayFlag(), envFlag()},
		Action: interruptible(func(ctx context.Context, cmd *cli.Command) error {
			return aepwsload.Ahead(ctx, aepwsload.Program{Relay: launcher(cmd)}, 1<<19, a.stdout)
		}),
	}
}
