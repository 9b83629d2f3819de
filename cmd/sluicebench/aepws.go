package main

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/aepwsload"
)

const aepwsHelp = `Events to 1,000 and 10,000 sessions of the aep-0.1 binding beside as many of the
AEP surface of the same relay, events that are acknowledged, with group commit
and with a commit for each, the heartbeats of 10,000 idle sessions, and a replay
of 100,000 events beside live ones. The relay runs in a process of its own. The
report is aepws.md in the directory of --out.`

func (a *app) aepwsCommand() *cli.Command {
	return &cli.Command{
		Name:        "aepws",
		Usage:       "measure the aep-0.1 WebSocket binding",
		Description: aepwsHelp,
		Flags:       []cli.Flag{relayFlag(), outFlag(), envFlag(), quickFlag(), roundsFlag()},
		Action:      a.sheetAction(a.runAEPWS),
	}
}

func (a *app) runAEPWS(ctx context.Context, cmd *cli.Command, out io.Writer) error {
	p := aepwsload.Program{Relay: launcher(cmd)}
	return aepwsload.Run(ctx, p, sheetOptions(cmd, aepwsload.Standard, aepwsload.Quick), out, a.stderr)
}
