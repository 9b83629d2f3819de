package synccmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/sync/device"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const flagDeviceAccept = "accept"

const deviceDamagedHelp = `Lists the events that are missing because they arrived damaged, or because a relay
acknowledged them and does not return them:

   sluice device damaged
   sluice device damaged --json
   sluice device damaged --accept

Every sync tries them again; watch does so with growing pauses of up to an hour.
While any is missing, status says "incomplete" and sync exits with 1. The id of a
damaged event is what its envelope claims, and may itself be damaged.

--accept gives up on all missing events. Their rows may stay absent or out of date:
to restore one, write it again on a device that has it.`

func (a *app) deviceDamagedCommand() *cli.Command {
	return a.deviceSubcommand("damaged", "list missing events, or accept their loss", "", deviceDamagedHelp, (*deviceRun).damaged,
		&cli.BoolFlag{Name: flagDeviceAccept, Usage: "accept the loss of all missing events"},
		deviceJSONFlag("print one JSON object per line"))
}

func (r *deviceRun) damaged(context.Context) error {
	if _, err := r.arguments(0, 0); err != nil {
		return err
	}
	return r.with(func(d *device.Device) error {
		if r.cmd.Bool(flagDeviceAccept) {
			n, err := d.AcceptDamaged()
			if err != nil {
				return err
			}
			r.say("events accepted as lost: %d", n)
		}
		list, err := d.Damaged()
		if err != nil {
			return err
		}
		for _, e := range list {
			if err := r.printDamaged(e); err != nil {
				return err
			}
		}
		return nil
	})
}

// damagedEvent is a missing event as --json prints it.
type damagedEvent struct {
	Event    string    `json:"event,omitempty"`
	Relay    string    `json:"relay,omitempty"`
	Reason   string    `json:"reason"`
	FirstAt  time.Time `json:"firstAt"`
	Retries  int       `json:"retries"`
	Gone     bool      `json:"gone"`
	Accepted bool      `json:"accepted"`
}

func (r *deviceRun) printDamaged(e devicestore.Damaged) error {
	if r.cmd.Bool(flagDeviceJSON) {
		return json.NewEncoder(r.jsonOut()).Encode(damagedEvent{
			Event: e.Event, Relay: e.Relay, Reason: e.Reason, FirstAt: e.FirstAt, Retries: e.Tries, Gone: e.Gone, Accepted: e.Accepted,
		})
	}
	state, event := "missing", cmp.Or(e.Event, "(no id)")
	if e.Accepted {
		state = "accepted"
	}
	if e.Reason == devicestore.Unlisted {
		event = "(an unknown number of events)"
	}
	text := fmt.Sprintf("%-8s %s: %s at %s since %s, retries %d",
		state, event, e.Reason, cmp.Or(e.Relay, "a removed or unknown relay"), timeText(&e.FirstAt), e.Tries)
	if e.Gone {
		text += ", no longer available there"
	}
	_, err := fmt.Fprintln(r.out, render.Escape(text))
	return err
}
