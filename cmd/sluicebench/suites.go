package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/scenario"
)

const adminHelp = `Measures the CPU use of a relay with 19,000 consumers: with the admin
listener off, with nobody watching the operator's page, and with one viewer. The
report is written to admin.md in the --out directory.`

func adminEntry() entry {
	return entry{
		name: "admin", usage: "measure the cost of the operator's page", help: adminHelp,
		benchmark: func(_ *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			return sizes(o, scenario.StandardAdminCost, scenario.QuickAdminCost).Benchmark(), nil
		},
	}
}

const loopsHelp = `Compares the CPU time of an event with 2 loops and with many: for consumers that
each follow their own session, for fan-out to all, and for ingest alone. The
report is written to loops.md in the --out directory.`

func loopsEntry() entry {
	return entry{
		name: "loops", usage: "measure how cost grows with the number of loops", help: loopsHelp,
		benchmark: func(_ *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			return sizes(o, scenario.StandardLoopCost, scenario.QuickLoopCost).Benchmark(), nil
		},
	}
}

const peersHelp = `Sends one stream of events to identical WebSocket consumers. The report is written
to peers.md in the --out directory.

Loads:   10k-batches, 1k-at-50, 1k-at-1000, 10k-at-100 (consumers at events/s), 10k-idle
Targets: sluice, sluice-1 (with one loop), bun, centrifugo, nats

"make peers" installs the last three; missing ones are skipped. --base adds the
targets base and base-1. To compare two builds with Bun:

   sluicebench peers --base old/sluice --targets sluice-1,base-1,bun --only 1k-at-1000`

func peersEntry() entry {
	return entry{
		name: "peers", usage: "compare the relay with Bun, Centrifugo and NATS", help: peersHelp,
		flags: append(selectionFlags("loads"), &cli.StringFlag{Name: "base", Usage: "`PATH` to a second sluice binary to measure"}),
		benchmark: func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			c := sizes(o, scenario.StandardPeerComparison, scenario.QuickPeerComparison)
			c.Base = cmd.String("base")
			return c.Benchmark(scenarioSelection(cmd))
		},
	}
}

const tlsHelp = `Compares the cost of 2,000 WebSocket consumers on the relay with TLS, without it,
behind nginx, and on Bun with TLS. "make peers" installs Bun; a missing Bun or nginx
is skipped. Then measures a new client beside 5,000 hanging handshakes, and latency
while 10,000 consumers reconnect. The report is written to tls.md in the --out directory.`

func tlsEntry() entry {
	return entry{
		name: "tls", usage: "measure the cost of TLS", help: tlsHelp,
		flags: []cli.Flag{
			&cli.StringFlag{Name: "nginx-conf", Value: "docs/deploy/nginx.conf", Usage: "`PATH` to the relay's configuration for nginx"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			c := sizes(o, scenario.StandardTLSCost, scenario.QuickTLSCost)
			c.NginxConf = cmd.String("nginx-conf")
			return c.Benchmark(), nil
		},
	}
}
