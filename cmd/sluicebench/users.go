package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/usersload"
)

const usersHelp = `Measures the relay with the settings of "sluice init" or "sluice up", in these rows:

   quiet        init: one session's events to 10 subscribers
   deltas       init: 100 sessions each send 100 events a second to two subscribers
   large-50kb   up: small events, while 50 KB go to 1,000 other subscribers
   large-1mb    up: the same with 1 MB
   clients      up: the rows go-publish and go-follow, and the same for node, asyncio and blocking

The servers are sluice, nats and centrifugo, and in the first row sluice-no-delay.
--base adds base to the first four rows, and --base-tree to those of the clients.
For those, run it in the checkout, with go, Node 26, and python3 with websockets on
PATH. The report is written to users.md in the --out directory.

   sluicebench users --base old/sluice --only large-1mb,sluice,base
   sluicebench users --base-tree old --only clients`

func usersEntry() entry {
	return entry{
		name: "users", usage: "measure a quiet relay, large events and the clients, with the settings that users get", help: usersHelp,
		flags: []cli.Flag{
			&cli.StringSliceFlag{Name: flagOnly, Usage: "run only the rows and servers with these comma-separated `NAMES`"},
			&cli.StringFlag{Name: "base", Usage: "`PATH` to a second sluice binary to measure"},
			&cli.StringFlag{Name: "base-tree", Usage: "`DIR` with a second checkout whose clients are measured"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			u := sizes(o, usersload.Standard, usersload.Quick)
			u.Relay, u.Base = o.Relay, cmd.String("base")
			u.BaseTree = cmd.String("base-tree")
			u.Only = cmd.StringSlice(flagOnly)
			if err := findProgram(u.Base); err != nil {
				return runner.Benchmark{}, err
			}
			return u.Benchmark()
		},
	}
}
