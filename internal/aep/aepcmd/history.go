package aepcmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/input"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/lib/units"
	"github.com/sluice-relay/sluice/internal/surface/service"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

const historyHelp = `Work on the stored history itself. These commands need no running relay and no
token. Run them as the relay's user or as root. What root creates in the data
directory gets that directory's owner.

   sluice history export --since 2d > events.ndjson
   sluice history backup /backups/history.db

For the packaged relay, add --service:

   sluice history backup --service /backups/history.db`

const historyExportHelp = `Write the stored events to standard output as NDJSON, in the log's order. Deleted
sessions are left out; an event that was published twice appears twice.

   sluice history export --fleet blue --since 2d > blue.ndjson
   sluice history export --data /backups/history.db --session job

With SLUICE_CLUSTER and without --data, it reads the stream in NATS, using the
relay's SLUICE_CLUSTER_* variables. Times are those at which the relay stored the
events. Places where events may be missing are reported on standard error, as are
fleets whose oldest events were dropped for space. It warns if a named fleet or
session has no event at all. Lines do not name their fleet, so without --fleet it
also warns if it has written several fleets' events.

Exit codes: 0 exported; 1 failed, or batches were damaged or trimmed meanwhile (the
rest is exported); 78 usage.`

const historyBackupHelp = `Write a consistent copy of history.db to FILE, also while a relay is using it.

   sluice history backup /backups/history-2026-11-30.db

An existing file is never overwritten. The copy is named FILE.*.part until it is
complete and on disk. For a cluster, use "nats backup stream --check".

Until the backup ends, a relay's write-ahead log grows with each commit. The
volume needs twice that log's size free, plus 128 MiB, or publishers get 503.
Ending the backup ends that outage.

With - as FILE, the copy goes to standard output. It is incomplete unless the
exit code is 0:

   kubectl exec sluice-0 -- /sluice history backup - > new.db && mv new.db history.db

If the history is damaged, the command fails and writes nothing. "sluice history
export" then saves the events that are still readable.`

const historyRestoreHelp = `Replace history.db with a copy of the backup FILE. Stop the relay first.

   sluice history restore /backups/history-2026-11-30.db
   sluice history restore - < history.db.gz

With - as FILE, it reads standard input, gzipped or not. A backup that is not
whole changes nothing.

Events stored since the backup are lost, and sessions deleted since then return.
So do fleets that were erased since; the command names them if it can still read
the file that it replaces.
The history gets a new boot ID, and consumers that resume are told of the gap.
Kept questions that were open, or answered but not taken, become void, and the
command says how many. To keep them on a new server, copy the stopped relay's
data directory instead.
For a cluster, use "nats backup restore stream", and then "sluice history void".`

func (a *app) historyCommand() *cli.Command {
	return &cli.Command{
		Name: "history", Usage: "export, back up and restore the stored history", Description: historyHelp,
		Flags: []cli.Flag{&cli.StringFlag{
			Name: "data", Usage: "the relay's data directory, or the file itself, as `PATH`", OnlyOnce: true,
			DefaultText: "$" + settings.EnvData + ", or " + settings.DefaultData,
		}, &cli.BoolFlag{Name: service.Flag, Usage: service.FlagUsage}},
		Commands: []*cli.Command{
			{
				Name: "export", Usage: "write the stored events as NDJSON", Description: historyExportHelp, Action: a.runHistoryExport,
				DisableSliceFlagSeparator: true,
				Flags: []cli.Flag{
					&cli.StringSliceFlag{Name: "fleet", Usage: "only events of the fleet `NAME`; repeatable"},
					&cli.StringSliceFlag{Name: "session", Usage: "only events of the session `ID`; repeatable"},
					&cli.StringFlag{Name: "since", Usage: "only events stored at or after `TIME`: RFC 3339, or how long ago, as in 2d", OnlyOnce: true},
					&cli.StringFlag{Name: "until", Usage: "only events stored before `TIME`", OnlyOnce: true},
				},
			},
			{Name: "backup", Usage: "copy history.db to a file or standard output", ArgsUsage: "FILE", Description: historyBackupHelp, Action: a.onBackup(a.backUp)},
			{Name: "restore", Usage: "replace history.db with a backup", ArgsUsage: "FILE", Description: historyRestoreHelp, Action: a.onBackup(a.restore)},
			{Name: "void", Usage: "void a cluster's live kept questions after a restore", Description: historyVoidHelp, Action: a.runHistoryVoid},
		},
		Action: cmdline.RequireSubcommand("export, backup, restore or void"),
	}
}

// findHistory returns the path of the history's file, or else its cluster.
func (a *app) findHistory(cmd *cli.Command) (path string, stream cluster.Config, err error) {
	path = cmd.String("data")
	variable, hint, err := service.Choose(cmd.Bool(service.Flag), path != "", a.Variable)
	if err != nil {
		return "", stream, cmdline.UsageError{Err: err}
	}
	cmdline.Warn(cmd, hint...)
	if path == "" {
		stream, err = aep.ClusterConfig(func(name string) (string, bool) { return variable(name), true })
		if err != nil {
			return "", stream, cmdline.UsageError{Err: err}
		} else if stream.URL != "" {
			return "", stream, nil
		}
	}
	path = cmp.Or(path, variable(settings.EnvData), settings.DefaultData)
	isDir := filepath.Ext(path) != ".db" // a guess, for a path that does not exist
	if info, err := os.Stat(path); err == nil {
		isDir = info.IsDir()
	}
	if isDir {
		path = filepath.Join(path, historystore.FileName)
	}
	return path, stream, nil
}

// checkHistory explains a missing file.
func checkHistory(path string) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("there is no %s: a relay with SLUICE_HISTORY creates it; --data or %s names its directory", path, settings.EnvData)
	}
	return nil
}

func (a *app) openHistory(ctx context.Context, cmd *cli.Command, damage *damageReport) (history.Source, error) {
	path, stream, err := a.findHistory(cmd)
	if err == nil && path == "" {
		return cluster.OpenSource(ctx, stream)
	}
	if err = cmp.Or(err, checkHistory(path)); err != nil {
		return nil, err
	}
	f, err := openPastDamage(ctx, path, damage)
	if err != nil {
		return nil, err
	}
	f.ReadAllAhead(ctx) // even one fleet's rows may lie all over the file
	return f, nil
}

func selectionOf(cmd *cli.Command) (sel history.Selection, err error) {
	sel.Fleets, sel.Sessions = cmd.StringSlice("fleet"), cmd.StringSlice("session")
	timeOf := func(flag string) time.Time {
		text := cmd.String(flag)
		t, ok := units.ParseTime(text, time.Now(), units.Ages{})
		if !ok && cmd.IsSet(flag) {
			err = cmdline.UsageError{Err: fmt.Errorf("--%s %q is neither a time such as 2026-11-30T08:00:00Z nor an age such as 2d", flag, text)}
		}
		return t
	}
	sel.Since = timeOf("since")
	sel.Until = timeOf("until")
	if !sel.Until.IsZero() && !sel.Since.Before(sel.Until) {
		err = cmdline.UsageError{Err: errors.New("--since must be earlier than --until")}
	}
	return sel, cmp.Or(cmdline.NoArguments(cmd), err)
}

func (a *app) runHistoryExport(ctx context.Context, cmd *cli.Command) error {
	sel, err := selectionOf(cmd)
	if err != nil {
		return err
	}
	damage := &damageReport{out: a.Stderr}
	log, err := a.openHistory(ctx, cmd, damage)
	if err != nil {
		return err
	}
	defer log.Close()
	if err := a.reportShares(ctx, log, sel); err != nil {
		return err
	}
	out := bufio.NewWriterSize(a.JSONOut(), 64<<10)
	var incomplete error
	var lastFleet string
	var isMixed bool
	unknown, err := history.Export(ctx, log, sel, func(r *history.Record) error {
		if r.Fleet != lastFleet {
			isMixed = lastFleet != ""
			lastFleet = r.Fleet
		}
		damage.exported(r.After.Time)
		_, err := out.Write(append(cmdline.AppendJSON(out.AvailableBuffer(), r.Text), '\n'))
		return err
	}, func(why history.Gap, batch uint64) {
		fmt.Fprintf(a.Stderr, "sluice history export: events may be missing at batch %d (%s)\n", batch, why)
		switch why {
		case history.Restored: // which is all that the log has had since
		case history.Damaged:
			damage.lostBatch()
		default:
			incomplete = errors.New("the export is incomplete")
		}
	})
	err = cmp.Or(err, out.Flush())
	for _, fleet := range unknown.Fleets {
		cmdline.Warn(cmd, fmt.Sprintf("the history has no event of the fleet %q", fleet))
	}
	for _, session := range unknown.Sessions {
		cmdline.Warn(cmd, fmt.Sprintf("the history has no event of the session %q", session))
	}
	if isMixed && len(sel.Fleets) == 0 {
		cmdline.Warn(cmd, mixedFleetsWarning)
	}
	return cmp.Or(err, damage.finish(), incomplete)
}

const mixedFleetsWarning = "these events are from several fleets, and no line names its fleet; to keep them apart, export each with --fleet"

// reportShares names the selected fleets whose events begin later than the log's (R1817).
func (a *app) reportShares(ctx context.Context, log history.Source, sel history.Selection) error {
	state, err := log.State(ctx)
	if err != nil || state.Drops == nil {
		return err
	}
	for _, fleet := range slices.Sorted(maps.Keys(state.Drops.Fleets)) {
		drop := state.Drops.Fleets[fleet]
		until := time.UnixMilli(drop.Millis).UTC()
		if drop.Batch >= state.First && !until.Before(sel.Since) && (len(sel.Fleets) == 0 || slices.Contains(sel.Fleets, fleet)) {
			fmt.Fprintf(a.Stderr, "sluice history export: the events of fleet %s up to %s were dropped for space\n", client.Clean(fleet), until.Format(time.RFC3339))
		}
	}
	return nil
}

// onBackup returns the action of a command that takes a backup's FILE.
func (a *app) onBackup(do func(ctx context.Context, cmd *cli.Command, path, backup string) error) cli.ActionFunc {
	return func(ctx context.Context, cmd *cli.Command) error {
		backup := cmd.Args().First()
		path, _, err := a.findHistory(cmd)
		switch {
		case cmd.Args().Len() != 1 || backup == "":
			return cmdline.UsageError{Err: fmt.Errorf("name one FILE: see %s --help", cmd.FullName())}
		case err != nil:
			return err
		case path == "":
			instead := map[string]string{"backup": "nats backup stream", "restore": "nats backup restore stream"}[cmd.Name]
			return cmdline.UsageError{Err: fmt.Errorf("with SLUICE_CLUSTER the history is in NATS: use %q, or name a file with --data", instead)}
		}
		ctx, stop := a.UntilSignal(ctx) // so that an unfinished copy is removed
		defer stop()
		return do(ctx, cmd, path, backup)
	}
}

func (a *app) backUp(ctx context.Context, cmd *cli.Command, path, backup string) error {
	if err := checkHistory(path); err != nil {
		return err
	}
	if backup == "-" {
		stream := func(w io.Writer) (int64, error) { return historystore.Stream(ctx, path, w) }
		return adviseOnDamage(a.BackUpToStdout(ctx, cmd, stream))
	}
	if err := historystore.Backup(ctx, path, backup); err != nil {
		return adviseOnDamage(err)
	}
	_, err := fmt.Fprintf(a.Stdout, "Copied %s to %s (%s).\n", client.Clean(path), client.Clean(backup), units.RoundSize(sqldb.Size(backup)))
	return err
}

func (a *app) restore(ctx context.Context, cmd *cli.Command, path, backup string) (err error) {
	erased, unreadable := historystore.ErasuresOf(path)
	var boot string
	if backup == "-" {
		backup = "standard input"
		boot, err = restoreFromStdin(ctx, cmd, path)
	} else {
		boot, err = historystore.Restore(ctx, backup, path)
	}
	if errors.Is(err, sqldb.ErrInUse) {
		return fmt.Errorf("%s is in use: stop the relay first", path)
	} else if err != nil {
		return err
	}
	_, err = fmt.Fprintf(a.Stdout, "Restored %s from %s. Its new boot ID is %s.\n", client.Clean(path), client.Clean(backup), boot)
	a.reportLostErasures(path, erased, unreadable)
	switch live, uncounted := countLive(path); {
	case uncounted != nil:
		cmdline.Warn(cmd, "cannot count the kept questions that are now void: "+client.Clean(uncounted.Error()))
	case live > 0:
		return cmp.Or(err, a.reportVoided(live))
	}
	return err
}

func restoreFromStdin(ctx context.Context, cmd *cli.Command, path string) (boot string, err error) {
	if f, ok := cmd.Root().Reader.(*os.File); ok && cmdline.Terminal(f) != nil {
		return "", cmdline.UsageError{Err: errors.New("a terminal cannot give a database: redirect standard input, and run a container with -i, but without -t")}
	}
	boot, err = historystore.RestoreFrom(input.Unpack(cmdline.StoppableStdin(ctx, cmd)), path)
	if err != nil {
		return "", fmt.Errorf("restore from standard input: %w", err)
	}
	return boot, nil
}
