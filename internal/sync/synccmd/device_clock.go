package synccmd

import (
	"context"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/sync/device"
)

const deviceRepairClockHelp = `Replaces edits that a wrong clock dated in the future. Use it when status says
"clock ahead", or shows events that are deferred for long.

   sluice device repair-clock

Set this machine's clock right first. The command syncs, writes the affected rows
again with the present time, purges their old events from the relays, and tells the
other devices to drop theirs. The rewritten rows replace earlier edits of those rows.

Run it on the device that had the wrong clock or, if that one is gone, on any other.
Upgrade all devices: older versions keep the wrong events and apply them when due.`

func (a *app) deviceRepairClockCommand() *cli.Command {
	return a.deviceSubcommand("repair-clock", "replace edits that are dated in the future", "", deviceRepairClockHelp, (*deviceRun).repairClock)
}

func (r *deviceRun) repairClock(ctx context.Context) error {
	if _, err := r.arguments(0, 0); err != nil {
		return err
	}
	return r.with(func(d *device.Device) error {
		line := r.startSyncLine()
		rows, err := d.RepairClock(ctx, line.progress)
		line.end()
		if err == nil {
			r.say("rows rewritten: %d; no edit is dated in the future now", rows)
		}
		return err
	})
}
