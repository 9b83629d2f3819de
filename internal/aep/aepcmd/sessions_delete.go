package aepcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const sessionsDeleteHelp = `Delete a session's events from the relay's memory and history, on every node of
a cluster, and print when they leave the disk. This cannot be undone.

   sluice sessions delete demo
   sluice sessions delete demo --fleet blue

The token needs the right to operate. Consumers keep what they have received.
End the session first: later events start it again, and so do resent ones.

Exit codes: 0 deleted; 1 failed, or the session is not in the relay's memory
(its events in the history are deleted anyway); 78 usage.`

func (a *app) sessionsDeleteCommand() *cli.Command {
	return &cli.Command{
		Name:        "delete",
		Usage:       "delete a session's events from memory and disk",
		ArgsUsage:   "SESSION",
		Description: sessionsDeleteHelp,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "session", Usage: "the session's `ID`, instead of the argument", OnlyOnce: true},
			&cli.StringFlag{Name: "fleet", Usage: "the `NAME` of the session's fleet", DefaultText: "the token's"},
		},
		Action: a.runSessionsDelete,
	}
}

func (a *app) runSessionsDelete(ctx context.Context, cmd *cli.Command) error {
	names := cmd.Args().Slice()
	if cmd.IsSet("session") {
		names = append(names, cmd.String("session"))
	}
	switch {
	case len(names) > 1:
		return cmdline.UsageError{Err: fmt.Errorf("%s takes one session, got %d", cmd.FullName(), len(names))}
	case len(names) == 0 || names[0] == "":
		return a.offerSessions(ctx, cmd, "", "say which session to delete")
	}
	relay, err := a.Relay(cmd)
	if err != nil {
		return err
	}
	ctx, cancel := withResponseTimeout(ctx, sessionsTimeout)
	defer cancel()
	d, err := sessions.Delete(ctx, relay, cmd.String("fleet"), names[0])
	if err == nil {
		err = a.reportDeletion(names[0], d)
	}
	if err != nil {
		return fmt.Errorf("sessions delete: %w", err)
	}
	return nil
}

// reportDeletion returns an error for a session that was not found, so that a
// typo does not look like success.
func (a *app) reportDeletion(name string, d sessions.Deletion) error {
	fleet := client.Clean(d.Fleet)
	if len(d.OtherFleets) > 0 {
		fmt.Fprintf(a.Stderr, "sluice sessions delete: a session of this name remains in other fleets (%s); choose one with --fleet\n",
			client.Clean(strings.Join(d.OtherFleets, ", ")))
	}
	switch {
	case d.Kept > 0:
		_, err := fmt.Fprintf(a.Stdout, "Deleted session %q of fleet %s.\n"+
			"Kept questions: %d. Any that were live are withdrawn. Their texts are deleted, and \"sluice approvals\" still lists their outcomes.\n%s\n",
			name, fleet, d.Kept, d.Erasure())
		return err
	case d.Found:
		_, err := fmt.Fprintf(a.Stdout, "Deleted session %q of fleet %s.\n%s\n", name, fleet, d.Erasure())
		return err
	case d.Durable():
		fmt.Fprintf(a.Stdout, "If the history holds events of session %q, they are deleted.\n%s\n", name, d.Erasure())
	}
	return fmt.Errorf("the relay's memory holds no session %q in fleet %s: see sluice sessions", name, fleet)
}
