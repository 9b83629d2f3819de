package aepcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const historyVoidHelp = `Void every kept question of a cluster that is open, or answered but not taken.
Run it after you have restored the stream KV_sluice_questions, and before you
start the nodes. A worker may have taken an Allow since the backup, and it must
not be handed out again.

   sluice history void

It uses the relay's SLUICE_CLUSTER_* variables. Workers that ask under those keys
get the error "void", and must ask under new ones. If the command fails, run it
again. A single relay does not need it: "sluice history restore" does the same.`

func (a *app) runHistoryVoid(ctx context.Context, cmd *cli.Command) error {
	path, stream, err := a.findHistory(cmd)
	switch {
	case cmd.Args().Present():
		return cmdline.UsageError{Err: fmt.Errorf("%s takes no argument", cmd.FullName())}
	case err != nil:
		return err
	case path != "":
		return cmdline.UsageError{Err: errors.New(`this command is for a cluster: set SLUICE_CLUSTER; "sluice history restore" voids the questions of a file`)}
	}
	records, disconnect, err := cluster.OpenRecords(ctx, stream)
	if err != nil {
		return err
	}
	defer disconnect()
	voided, err := voidLive(ctx, records)
	if err != nil {
		return fmt.Errorf("some kept questions may still be live (voided: %d): %w", voided, err)
	}
	return a.reportVoided(voided)
}

func (a *app) reportVoided(count int) error {
	_, err := fmt.Fprintf(a.Stdout, "Kept questions voided: %d. Once the relay runs, list them with: sluice approvals --state void\n", count)
	return err
}

// countLive returns how many kept questions a restored file's new boot ID voids.
func countLive(path string) (count int, err error) {
	err = historystore.VisitLiveRecords(path, func(s history.Stored) {
		if _, isLive, _ := keeper.Voided(s, time.Now()); isLive { // no relay hands out an unreadable one
			count++
		}
	})
	return count, err
}

// voidLive goes on after a record that it cannot read, which no node hands out either. A record
// that a node changes meanwhile moves to the list's end, and comes again.
func voidLive(ctx context.Context, records history.Records) (voided int, _ error) {
	var unreadable, failed error
	err := records.List(ctx, history.RecordQuery{AllFleets: true}, func(s history.Stored) bool {
		if !s.Live {
			return true
		}
		next, changed, err := keeper.Voided(s, time.Now())
		if err != nil {
			unreadable = err
		}
		if !changed {
			return true
		}
		_, err = records.Swap(ctx, next)
		if err == nil {
			voided++
		} else if !errors.Is(err, history.ErrBehind) {
			failed = err
		}
		return failed == nil
	})
	return voided, errors.Join(err, failed, unreadable)
}
