package main

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/scenario"
)

const flagPeers = "peers"

const peersHelp = `Sends events to 10,000 WebSocket consumers, paced and then saturating. The targets
are sluice, bun, centrifugo and nats. "make peers" installs the last three; missing
ones are skipped. The report is written to peers.md in the --out directory.`

func (a *app) peersCommand() *cli.Command {
	return &cli.Command{
		Name:        "peers",
		Usage:       "compare the relay with Bun, Centrifugo and NATS",
		Description: peersHelp,
		Flags: []cli.Flag{
			relayFlag(), outFlag(), envFlag(), quickFlag(), roundsFlag(),
			&cli.StringFlag{Name: flagPeers, Value: "bin/peers", Usage: "`DIR` with the peers and their settings"},
			&cli.StringSliceFlag{Name: flagTargets, Usage: "comma-separated `TARGETS` to measure"},
		},
		Action: a.sheetAction(func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			o := a.options(cmd)
			o.Peers = cmd.String(flagPeers)
			return sheetOptions(cmd, scenario.StandardPeerComparison, scenario.QuickPeerComparison).Run(ctx, o, out)
		}),
	}
}
