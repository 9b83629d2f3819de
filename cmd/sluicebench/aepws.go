package main

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/aepwsload"
)

const aepwsHelp = `Measures delivery to 1,000 and 10,000 aep-0.1 sessions and compares it with the
same relay's AEP surface. Also measures acknowledged publishing with and without
group commit, heartbeats for 10,000 idle sessions, and a replay of 100,000 events
during live traffic. The relay runs in a separate process. The report is written
to aepws.md in the --out directory.`

func (a *app) aepwsCommand() *cli.Command {
	return a.suite("aepws", "measure the aep-0.1 WebSocket binding", aepwsHelp, a.runAEPWS)
}

func (a *app) runAEPWS(ctx context.Context, cmd *cli.Command, out io.Writer) error {
	p := aepwsload.Program{Relay: launcher(cmd)}
	return aepwsload.Run(ctx, p, sheetOptions(cmd, aepwsload.Standard, aepwsload.Quick), out, a.stderr)
}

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
