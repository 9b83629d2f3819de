package main

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/scenario"
)

const compressHelp = `Delivers the demo fleet's events to groups of 2 to 3,000 consumers of /socket and
/stream, with each value of SLUICE_COMPRESS. Compares bytes and CPU time per delivery,
and idle memory. The report is written to compress.md in the --out directory.`

func (a *app) compressCommand() *cli.Command {
	return &cli.Command{
		Name:        "compress",
		Usage:       "measure what compression saves and costs",
		Description: compressHelp,
		Flags: []cli.Flag{
			relayFlag(), outFlag(), envFlag(), quickFlag(), roundsFlag(),
			&cli.IntFlag{Name: "consumers", Usage: "measure only a group of `N` consumers, at least 2", HideDefault: true},
		},
		Action: a.sheetAction(func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			c := sheetOptions(cmd, scenario.StandardCompression, scenario.QuickCompression)
			if cmd.IsSet("consumers") {
				c.Groups = []int{cmd.Int("consumers")}
			}
			return c.Run(ctx, launcher(cmd), out, a.stderr)
		}),
	}
}
