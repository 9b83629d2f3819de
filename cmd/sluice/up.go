package main

import (
	"context"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// Flags of up.
const (
	flagUpPort   = "port"
	flagUpYes    = "yes"
	flagUpNoOpen = "no-open"
	flagUpNoPush = "no-push"

	flagUpAddress  = "address"
	flagUpCapture  = "capture"
	flagUpAllowSay = "allow-say"

	upNoAddress = "none"
)

const upHelp = `Runs a relay for this machine alone, until you press Ctrl-C:

   sluice up

It offers to install the adapter for the coding agents that it finds, once for
each, and opens the board. It also saves a login, so that commands such as
"sluice sessions" need no flags. A login to a team's relay stays the default.

The tokens, the port and a history of up to 1 GiB and 7 days are kept in
~/.local/state/sluice/up, so the next run goes on where this one ends.

On a terminal, it asks once whether the adapter may send prompts, replies, edits
and tools' output to this relay, and whether to allow Say. A yes, unlike a flag,
lapses when the adapter moves to another relay. --yes agrees to neither.

Without a terminal or a browser:

   sluice up --yes --no-open
   sluice up --yes --no-open --capture redacted --allow-say

For a phone, put your own https proxy in front of the port, and name its address.
"sluice open --qr" then shows a code whose token may only observe and control:

   sluice up --address https://laptop.example.com

The relay serves only the aep surface, on loopback, and ignores the variables of
"sluice serve". For a relay that a team can reach, see "sluice init".

Exit codes: 0 stopped by a signal; 1 the relay is already running, the port is
taken or the relay failed; 78 invalid command line.`

// upSteps are what up needs of the packages that only main.go names.
type upSteps struct {
	offerAdapter func(ctx context.Context, env *cmdline.Env, cmd *cli.Command, login client.Login, offered []string) ([]string, error)
	openBoard    func(context.Context, *cmdline.Env, client.Login) (opened bool, err error)
	phoneAddress func(address string) (string, error)
}

func (a *app) upCommand(steps upSteps) *cli.Command {
	return &cli.Command{
		Name:        "up",
		Usage:       "run a relay on this machine, connect your agents and open the board",
		Description: upHelp,
		Flags: []cli.Flag{
			&cli.IntFlag{Name: flagUpPort, Usage: "listen on this `PORT`; 0 picks a free one", DefaultText: "the last run's, or 8787"},
			&cli.BoolFlag{Name: flagUpYes, Aliases: []string{"y"}, Usage: "install the adapter without asking"},
			&cli.BoolFlag{Name: flagUpNoOpen, Usage: "print the board's address instead of opening it"},
			&cli.BoolFlag{Name: flagUpNoPush, Usage: "send no notifications in this run, and let no device register for them"},
			&cli.StringFlag{Name: flagUpAddress, Usage: "the https `URL` of your proxy for this relay; " + upNoAddress + " forgets it and revokes the phone's token", DefaultText: "the last run's"},
			&cli.StringFlag{Name: flagUpCapture, Usage: "save the adapter's capture `LEVEL`: none, metadata, redacted or full", DefaultText: "asks on a terminal, unless --yes"},
			&cli.BoolFlag{Name: flagUpAllowSay, Usage: "let the board send text into sessions; =false undoes that", DefaultText: "asks on a terminal, unless --yes"},
		},
		Action: func(ctx context.Context, cmd *cli.Command) error { return a.runUp(ctx, cmd, steps) },
	}
}
