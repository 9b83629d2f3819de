package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/scenario"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const adminHelp = `Measures the CPU use of a relay with 19,000 consumers: with the admin
listener off, with nobody watching the operator's page, and with one viewer. The
report is written to admin.md in the --out directory.`

func (a *app) adminCommand() *cli.Command {
	return a.suite("admin", "measure the cost of the operator's page", adminHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			o := scenario.Options{Relay: cmd.String(flagRelay), Env: cmd.StringSlice(flagEnv)}
			return sheetOptions(cmd, scenario.StandardAdminCost, scenario.QuickAdminCost).Run(ctx, o, out, a.stderr)
		})
}

const loopsHelp = `Compares the CPU time of an event with 2 loops and with many: for consumers that
each follow their own session, for fan-out to all, and for ingest alone. The
report is written to loops.md in the --out directory.`

func (a *app) loopsCommand() *cli.Command {
	return a.suite("loops", "measure how cost grows with the number of loops", loopsHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			o := scenario.Options{Relay: cmd.String(flagRelay), Env: cmd.StringSlice(flagEnv)}
			return sheetOptions(cmd, scenario.StandardLoopCost, scenario.QuickLoopCost).Run(ctx, o, out, a.stderr)
		})
}

func peersFlag() cli.Flag {
	return &cli.StringFlag{Name: flagPeers, Value: "bin/peers", Usage: "`DIR` with the peers and their settings"}
}

const peersHelp = `Sends one stream of events to identical WebSocket consumers. The report is written
to peers.md in the --out directory.

Loads:   10k-batches, 1k-at-50, 1k-at-1000, 10k-at-100 (consumers at events/s), 10k-idle
Targets: sluice, sluice-1 (with one loop), bun, centrifugo, nats

"make peers" installs the last three; missing ones are skipped. --base adds the
targets base and base-1. To compare two builds with Bun:

   sluicebench peers --base old/sluice --targets sluice-1,base-1,bun --only 1k-at-1000`

func (a *app) peersCommand() *cli.Command {
	return a.suite("peers", "compare the relay with Bun, Centrifugo and NATS", peersHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			debug.SetGCPercent(clientGCPercent)
			o := a.options(cmd)
			o.Peers = cmd.String(flagPeers)
			c := sheetOptions(cmd, scenario.StandardPeerComparison, scenario.QuickPeerComparison)
			c.Base = cmd.String("base")
			err := c.Run(ctx, o, out)
			if errors.Is(err, scenario.ErrNothing) {
				return cmdline.UsageError{Err: fmt.Errorf("%w: see sluicebench peers --help", err)}
			}
			return err
		},
		peersFlag(),
		&cli.StringSliceFlag{Name: flagTargets, Usage: "comma-separated `TARGETS` to measure"},
		&cli.StringSliceFlag{Name: flagOnly, Usage: "run only loads that match `PATTERN`; may be repeated"},
		&cli.StringFlag{Name: "base", Usage: "`PATH` to a second sluice binary to measure"},
	)
}

const tlsHelp = `Compares the cost of 2,000 WebSocket consumers on the relay with TLS, without it,
behind nginx, and on Bun with TLS. "make peers" installs Bun; a missing Bun or nginx
is skipped. Then measures a new client beside 5,000 hanging handshakes, and latency
while 10,000 consumers reconnect. The report is written to tls.md in the --out directory.`

func (a *app) tlsCommand() *cli.Command {
	return a.suite("tls", "measure the cost of TLS", tlsHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			debug.SetGCPercent(clientGCPercent)
			o := scenario.Options{
				Relay: cmd.String(flagRelay), Env: cmd.StringSlice(flagEnv),
				Peers: cmd.String(flagPeers), NginxConf: cmd.String("nginx-conf"),
			}
			return sheetOptions(cmd, scenario.StandardTLSCost, scenario.QuickTLSCost).Run(ctx, o, out, a.stderr)
		},
		peersFlag(),
		&cli.StringFlag{Name: "nginx-conf", Value: "docs/deploy/nginx.conf", Usage: "`PATH` to the relay's configuration for nginx"},
	)
}
