package main

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const returnHelp = `Disconnects 10,000 readers with TLS and signed tokens while events keep coming, and
lets them resume. Measures the time until the last is current, the server's CPU time and
the slowest question, and checks that no event is missing. A server takes about a minute
in each of three rounds. Writes return.md to the --out directory.

The servers are sluice, nats, centrifugo and centrifugo-redis, and on request
sluice-cluster, which has two nodes. "make peers" installs the peers, except redis-server;
missing ones are skipped. The first two cases run by default.

   away        The connections are reset, and the readers stay away for a while.
   restart     The server shuts down gracefully and starts again.
   stragglers  As away, but the readers come back over 30 s.
   move        One node of sluice-cluster stops, and its readers go to the other.

   sluicebench return --only sluice --teams --cases away,stragglers,restart
   sluicebench return --only sluice-cluster --cases away,move
   sluicebench return --only sluice --cases restart --env SLUICE_DRAIN=10s
   sluicebench return --only sluice --rounds 1 --profile`

// returnProfileLength is about how long the standard readers take to come back.
const returnProfileLength = 8 * time.Second

func (a *app) returnCommand() *cli.Command {
	var failed error
	standard := fleetload.StandardReturn
	cmd := a.suite("return", "measure readers that all come back at once", returnHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			o := returnOptions(cmd)
			if err := o.Validate(); err != nil {
				return cmdline.UsageError{Err: err}
			}
			r := &recorder{dir: cmd.String(flagOut), length: returnProfileLength}
			if err := os.MkdirAll(r.dir, 0o755); err != nil {
				return err
			}
			if cmd.Bool("profile") {
				o.During = r.record
			}
			err := o.Run(ctx, out, a.stderr)
			failed = errors.Join(err, r.err)
			return nil
		},
		peersFlag(),
		&cli.StringSliceFlag{Name: flagOnly, Usage: "run only these comma-separated `SERVERS`"},
		&cli.StringSliceFlag{Name: "cases", Usage: "run these comma-separated `CASES`"},
		&cli.IntFlag{Name: "consumers", Value: standard.Readers, Usage: "`N` readers"},
		&cli.BoolFlag{Name: "teams", Usage: "let two readers in five follow a team instead of a session, which is 40 times the deliveries"},
		&cli.FloatFlag{Name: flagRate, Value: standard.Rate, Usage: "`N` events a second"},
		&cmdline.DurationFlag{Name: "away", Value: standard.Away, Usage: "`DURATION` for which the readers stay away"},
		&cmdline.DurationFlag{Name: "spread", Value: standard.Spread, Usage: "`DURATION` within which they come back"},
		&cmdline.DurationFlag{Name: "limit", Value: standard.Limit, Usage: "`DURATION` after that until all must be current; it also bounds a shutdown"},
		&cli.BoolFlag{Name: "profile", Usage: "also write profiles of the relay, for the first 8 s of connecting and of each return"},
	)
	return failingAfterReport(cmd, &failed)
}

func returnOptions(cmd *cli.Command) fleetload.Return {
	o := sheetOptions(cmd, fleetload.StandardReturn, fleetload.QuickReturn)
	o.Relay = cmd.String(flagRelay)
	o.Peers = cmd.String(flagPeers)
	o.Env = cmd.StringSlice(flagEnv)
	o.Teams = cmd.Bool("teams")
	applyFlag(cmd, flagOnly, cmd.StringSlice, &o.Servers)
	applyFlag(cmd, "cases", cmd.StringSlice, &o.Cases)
	applyFlag(cmd, "consumers", cmd.Int, &o.Readers)
	applyFlag(cmd, flagRate, cmd.Float, &o.Rate)
	applyFlag(cmd, "away", cmd.Duration, &o.Away)
	applyFlag(cmd, "spread", cmd.Duration, &o.Spread)
	applyFlag(cmd, "limit", cmd.Duration, &o.Limit)
	return o
}
