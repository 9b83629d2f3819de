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

The servers are sluice, nats and centrifugo, and in the first row sluice-no-delay.
--base adds base. The report is written to users.md in the --out directory.

   sluicebench users --base old/sluice --only large-1mb,sluice,base`

func usersEntry() entry {
	return entry{
		name: "users", usage: "measure a quiet relay and large events, with the settings that users get", help: usersHelp,
		flags: []cli.Flag{
			&cli.StringSliceFlag{Name: flagOnly, Usage: "run only the rows and servers with these comma-separated `NAMES`"},
			&cli.StringFlag{Name: "base", Usage: "`PATH` to a second sluice binary to measure"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			u := sizes(o, usersload.Standard, usersload.Quick)
			u.Relay, u.Base = o.Relay, cmd.String("base")
			u.Only = cmd.StringSlice(flagOnly)
			if err := findProgram(u.Base); err != nil {
				return runner.Benchmark{}, err
			}
			return u.Benchmark()
		},
	}
}
