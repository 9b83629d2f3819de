package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/scenario"
)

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
