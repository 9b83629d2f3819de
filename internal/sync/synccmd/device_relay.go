package synccmd

import (
	"context"
	"fmt"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/sync/device"
)

const deviceRelayHelp = `Manages the relays that the device syncs with:

   sluice device relay add https://relay.example
   sluice device relay list
   sluice device relay remove https://relay.example

Every relay gets all data, and one that is down catches up later. A new relay gets
all current rows at the next sync. These commands do not contact the relays, so
removing one does not delete its data.

If a relay needs a registration token, add https://relay.example/register/TOKEN.
For a relay that is already listed, this only replaces the token.`

func (a *app) deviceRelayCommand() *cli.Command {
	return &cli.Command{
		Name:         "relay",
		Usage:        "add, remove and list the device's relays",
		Description:  deviceRelayHelp,
		OnUsageError: deviceUsageError,
		Commands: []*cli.Command{
			a.deviceSubcommand("add", "add a relay", "URL", deviceRelayHelp, (*deviceRun).relayAdd),
			a.deviceSubcommand("remove", "stop syncing with a relay", "URL", deviceRelayHelp, (*deviceRun).relayRemove),
			a.deviceSubcommand("list", "print the relays, one per line", "", deviceRelayHelp, (*deviceRun).relayList),
		},
		Action: cmdline.RequireSubcommand("add, remove or list"),
	}
}

func (r *deviceRun) relayAdd(context.Context) error {
	args, err := r.arguments(1, 1)
	if err != nil {
		return err
	}
	if err := r.checkRelay(args[0]); err != nil {
		return err
	}
	return r.with(func(d *device.Device) error { return d.AddRelay(args[0]) })
}

func (r *deviceRun) relayRemove(context.Context) error {
	args, err := r.arguments(1, 1)
	if err != nil {
		return err
	}
	return r.with(func(d *device.Device) error { return r.removeRelay(d, args[0]) })
}

func (r *deviceRun) relayList(context.Context) error {
	if err := cmdline.NoArguments(r.cmd); err != nil {
		return err
	}
	return r.with(func(d *device.Device) error {
		s, err := d.Status()
		if err != nil {
			return err
		}
		for _, relay := range s.Relays {
			if _, err := fmt.Fprintln(r.out, render.Escape(relay.URL)); err != nil {
				return err
			}
		}
		return nil
	})
}
