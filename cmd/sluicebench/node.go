package main

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/nodeload"
)

const nodeHelp = `Runs 10,000, 100,000 and 1,000,000 consumers through one loop of the real engine,
on simulated sockets. Measures the heap, idle CPU and the longest turn, also during
a mass reconnect. It needs about 3 GB of memory. The report is written to node.md
in the --out directory.`

func (a *app) nodeCommand() *cli.Command {
	return &cli.Command{
		Name:        "node",
		Usage:       "measure a large node on simulated sockets",
		Description: nodeHelp,
		Flags: []cli.Flag{
			outFlag(),
			&cli.IntFlag{Name: "consumers", Usage: "simulate only `N` consumers, a multiple of 200", HideDefault: true, Validator: nodeload.CheckSize},
		},
		Action: a.sheetAction(func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			sizes := nodeload.Sizes
			if cmd.IsSet("consumers") {
				sizes = []int{cmd.Int("consumers")}
			}
			return nodeload.Run(ctx, sizes, out, a.stderr)
		}),
	}
}
