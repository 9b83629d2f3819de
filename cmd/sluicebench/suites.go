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

const compressHelp = `Delivers the demo's events to groups of 2 to 3,000 consumers of /socket and
/stream, with each value of SLUICE_COMPRESS. Compares bytes and CPU time per delivery,
and idle memory. The report is written to compress.md in the --out directory.`

func (a *app) compressCommand() *cli.Command {
	return a.suite("compress", "measure what compression saves and costs", compressHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			c := sheetOptions(cmd, scenario.StandardCompression, scenario.QuickCompression)
			if cmd.IsSet("consumers") {
				c.Groups = []int{cmd.Int("consumers")}
			}
			return c.Run(ctx, launcher(cmd), out, a.stderr)
		},
		&cli.IntFlag{Name: "consumers", Usage: "measure only a group of `N` consumers, at least 2", HideDefault: true},
	)
}

const cursorsHelp = `Delivers the demo's events to 1,000 consumers of /socket and /stream, with
and without cursors, and compares the CPU time per delivery. The report is written
to cursors.md in the --out directory.`

func (a *app) cursorsCommand() *cli.Command {
	return a.suite("cursors", "measure what cursors add to fan-out", cursorsHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			return sheetOptions(cmd, scenario.StandardCursorCost, scenario.QuickCursorCost).Run(ctx, launcher(cmd), out, a.stderr)
		})
}

const flagNATS = "nats"

const historyHelp = `Compares ingest with and without SLUICE_HISTORY. With --nats, it also compares a
cluster node's fan-out with a single relay's. It then fills a SQLite log and measures
session lookups, catching up from a cursor, and live latency beside 100 readers. Set
TMPDIR to choose the disk. The report is written to history.md in the --out directory.`

func (a *app) historyCommand() *cli.Command {
	return a.suite("history", "measure the cost of history and of a cluster", historyHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			cost := sheetOptions(cmd, scenario.StandardHistoryCost, scenario.QuickHistoryCost)
			cost.NATS = cmd.String(flagNATS)
			cost.OnlyLog = cmd.Bool("only-log")
			cost.Log.Dir = cmd.String("data")
			size, err := logSize(cmd, "size", cost.Log.Bytes)
			if err != nil {
				return err
			}
			cost.Log.Bytes, cost.Log.Base = size, baseLauncher(cmd)
			return cost.Run(ctx, launcher(cmd), out, a.stderr)
		},
		&cli.StringFlag{Name: flagNATS, Usage: "`PATH` to nats-server"},
		&cli.StringFlag{Name: "size", Value: "1GiB", Usage: "`SIZE` of the full log"},
		&cli.StringFlag{Name: "data", Usage: "keep the full log in `DIR`, or use the one that is there"},
		&cli.StringFlag{Name: "base", Usage: "`PATH` to an earlier sluice, to compare the start on the full log with"},
		&cli.BoolFlag{Name: "only-log", Usage: "measure only the full log"},
	)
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

const tokensHelp = `Connects 10,000 streams at once, each with its own signed token, and compares the
live consumers' latency with the same herd using a plain token. The report is
written to tokens.md in the --out directory.`

func (a *app) tokensCommand() *cli.Command {
	return a.suite("tokens", "measure a herd with signed tokens", tokensHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			return sheetOptions(cmd, scenario.StandardTokenHerd, scenario.QuickTokenHerd).Run(ctx, launcher(cmd), out, a.stderr)
		})
}
