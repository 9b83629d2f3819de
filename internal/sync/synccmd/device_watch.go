package synccmd

import (
	"context"
	"errors"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/sync/device"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const deviceWatchHelp = `Syncs until interrupted, and prints every local or remote change to a row:

   sluice device watch
   sluice device watch --json | jq .row

A line has the time of the edit, the table, the id and the row, or "deleted". With
--json each line is an object, and its "change" member numbers the changes on this
device. To resume, pass the last number received:

   sluice device watch --json --after 4711

A row that changes several times in between is printed with its last state.

Rows that other commands write to the same directory are sent at once. A relay that
is down or rate-limited is retried indefinitely. Errors go to standard error, and
repeat at most every five minutes. A relay that lost its data gets everything again.

Exit codes: 0 stopped by a signal or a closed pipe, 1 failed, 78 the command
line is wrong.`

func (a *app) deviceWatchCommand() *cli.Command {
	c := a.deviceSubcommand("watch", "sync continuously and print changes", "", deviceWatchHelp, (*deviceRun).watch,
		&cli.BoolFlag{Name: flagDeviceBlobs, Usage: "fetch the content of all attached files too"},
		&cli.Int64Flag{Name: flagDeviceAfter, Usage: "begin after this `CHANGE`; 0 prints all rows first", DefaultText: "new changes only"},
		deviceJSONFlag("print one JSON object per line"))
	action := c.Action
	c.Action = func(ctx context.Context, cmd *cli.Command) error {
		cmdline.RunUntilStopped(ctx)
		return action(ctx, cmd)
	}
	return c
}

func (r *deviceRun) watch(ctx context.Context) error {
	if _, err := r.arguments(0, 0); err != nil {
		return err
	}
	after := int64(-1) // only new changes
	if r.cmd.IsSet(flagDeviceAfter) {
		if after = r.cmd.Int64(flagDeviceAfter); after < 0 {
			return r.usage("--%s must be at least 0", flagDeviceAfter)
		}
	}
	r.notices = r.Notices()
	return r.with(func(d *device.Device) error {
		s, err := d.Status()
		if err != nil {
			return err
		}
		r.say("relays followed: %d; press Ctrl-C to stop", len(s.Relays))
		return r.follow(ctx, d, after)
	})
}

// follow prints changes until ctx ends or the output is closed.
func (r *deviceRun) follow(ctx context.Context, d *device.Device, after int64) error {
	ctx, stop := r.UntilReaderGone(ctx)
	defer stop()
	line := r.rowPrinter(r.cmd.Bool(flagDeviceJSON), true)
	err := d.Follow(ctx, device.FollowOptions{
		Blobs: r.cmd.Bool(flagDeviceBlobs), After: after,
		Change: func(row devicestore.Row) {
			if r.out.err == nil && r.writeRow(line, row) != nil {
				stop()
			}
		},
	})
	switch {
	case r.out.err != nil:
		return r.out.err
	case ctx.Err() != nil && (err == nil || errors.Is(err, context.Canceled)):
		return nil
	}
	return err
}
