package synccmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/lib/units"
	"github.com/sluice-relay/sluice/internal/surface/service"
	"github.com/sluice-relay/sluice/internal/surface/settings"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

// Flags of the commands of sync.
const (
	flagSyncData       = "data"
	flagSyncJSON       = "json"
	flagSyncOwners     = "owners"
	flagSyncEpochs     = "epochs"
	flagSyncQuickCheck = "quick-check"
	flagSyncOffline    = "offline"
	flagSyncTimeout    = "timeout"
)

// maxSyncList bounds --owners and --epochs: they are held in memory.
const maxSyncList = 10_000

const syncHelp = `Maintains the sync relay's database, sync.db in the data directory. The relay may
be running or stopped:

   sluice sync status --owners 10
   sluice sync check
   sluice sync backup /backups/sync-2026-11-30.db
   SYNC_ADMIN_TOKEN=$(cat admin.token) sluice sync compact

status, check and backup only read: they change nothing, and a relay's pushes do
not wait for them. Run them as the relay's user or as root, and with --service for
the packaged relay. --data may also name a database file, such as a backup, or - to
read one (gzipped or not) from standard input.

To restore a backup: stop the relay, put the file in place of sync.db, remove
sync.db-wal and sync.db-shm if they are there, start the relay. Devices that
synced after the backup notice the loss and send the missing data again.

Exit codes: 0 done, 1 failed or an invariant is broken, 78 command line or
environment.`

const syncBackupHelp = `Writes a consistent copy to a new file, while the relay keeps running:

   sluice sync backup /backups/sync-2026-11-30.db
   sluice sync check --data /backups/sync-2026-11-30.db

An existing file is never overwritten. The copy is named FILE.*.part until it is
complete and on disk; you can delete one that a crash left behind. Pushes during the
backup make the relay's write-ahead log grow.

With - as FILE, the copy goes to standard output, and needs no room on any disk.
It is incomplete unless the exit code is 0.

If the database is damaged, the command fails and writes nothing.

To restore: stop the relay, put the file in place of sync.db, remove sync.db-wal
and sync.db-shm if they are there, start the relay.`

const syncCheckHelp = `Checks the invariants: each owner's sums and counts, the total, and that each
sequence number was issued. Each broken invariant is printed, with the first
rows that break it, and the exit code is 1.

   sluice sync check
   sluice sync check --quick-check

It reads all events and is safe while the relay runs. With --quick-check, it also
looks for damage in the file's structure, the events and the chunks, which reads the
whole file again.`

func (a *app) syncCommand() *cli.Command {
	return &cli.Command{
		Name:        "sync",
		Usage:       "inspect, back up and compact the sync relay's database",
		Description: syncHelp,
		Flags:       syncFlags(),
		Commands: []*cli.Command{
			syncSubcommand("status", "print owners, bytes, sequence numbers and epochs", "", a.runSyncStatus,
				&cli.IntFlag{Name: flagSyncOwners, Usage: "list the `N` owners with the most bytes"},
				&cli.IntFlag{Name: flagSyncEpochs, Usage: "list the newest `N` epochs", Value: 5}),
			syncSubcommand("check", "test the database's invariants", syncCheckHelp, a.runSyncCheck,
				&cli.BoolFlag{Name: flagSyncQuickCheck, Usage: "also check the whole file for damage"}),
			a.syncCompactCommand(),
			a.syncBackupCommand(),
		},
		Action: cmdline.RequireSubcommand("status, check, compact or backup"),
	}
}

// syncFlags returns the flags that all subcommands of sync take.
func syncFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{
			Name: flagSyncData, Usage: "the relay's data `DIR`, a database file, or - for standard input [" + settings.EnvData + "]",
			DefaultText: settings.DefaultData,
		},
		&cli.BoolFlag{Name: service.Flag, Usage: service.FlagUsage},
		&cli.BoolFlag{Name: flagSyncJSON, Usage: "print one JSON object"},
	}
}

// syncSubcommand builds a subcommand of sync that takes no arguments.
func syncSubcommand(name, usage, description string, run func(context.Context, *cli.Command) error, flags ...cli.Flag) *cli.Command {
	return &cli.Command{
		Name:        name,
		Usage:       usage,
		Description: description,
		Flags:       append(syncFlags(), flags...),
		Before:      inheritFlags(flagSyncData, service.Flag, flagSyncJSON),
		Action: func(ctx context.Context, cmd *cli.Command) error {
			ctx, stop := cmdline.CatchSignal(ctx)
			defer stop()
			err := withSyncData(ctx, cmd, run)
			if _, usage := errors.AsType[cmdline.UsageError](err); err == nil || usage || err.Error() == "" {
				return err
			}
			if ctx.Err() != nil {
				return fmt.Errorf("sync %s: interrupted", name)
			}
			return fmt.Errorf("sync %s: %s", name, render.Escape(err.Error()))
		},
	}
}

func (a *app) syncBackupCommand() *cli.Command {
	c := syncSubcommand("backup", "write a consistent copy to a file or standard output", syncBackupHelp, a.runSyncBackup)
	c.ArgsUsage = "FILE"
	return c
}

// syncPath returns the database that the flag or the variable names.
func (a *app) syncPath(cmd *cli.Command) (string, error) {
	dir := cmd.String(flagSyncData)
	variable, hint, err := service.Choose(cmd.Bool(service.Flag), dir != "", a.Variable)
	if err != nil {
		return "", cmdline.UsageError{Err: err}
	}
	cmdline.Warn(cmd, hint...)
	dir = cmp.Or(dir, variable(settings.EnvData), settings.DefaultData)
	path := dir
	if info, err := os.Stat(dir); err != nil || info.IsDir() {
		path = filepath.Join(dir, syncstore.FileName)
	}
	return path, nil
}

// openSync opens the database to read it.
func (a *app) openSync(cmd *cli.Command) (*syncstore.Inspector, error) {
	path, err := a.syncPath(cmd)
	if err != nil {
		return nil, err
	}
	db, err := syncstore.OpenReadOnly(path)
	return db, absentSync(path, err)
}

// absentSync adds advice to the error for a missing database.
func absentSync(path string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("there is no database %s: a relay creates it at the first push; --%s or %s names its directory",
			path, flagSyncData, settings.EnvData)
	}
	return err
}

func (a *app) runSyncCheck(ctx context.Context, cmd *cli.Command) error {
	if err := cmdline.NoArguments(cmd); err != nil {
		return err
	}
	db, err := a.openSync(cmd)
	if err != nil {
		return err
	}
	began := time.Now()
	broken, err := db.Check(ctx, cmd.Bool(flagSyncQuickCheck))
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	if cmd.Bool(flagSyncJSON) {
		err = printJSON(a.JSONOut(), struct {
			OK     bool               `json:"ok"`
			Broken []syncstore.Broken `json:"broken"`
		}{len(broken) == 0, append([]syncstore.Broken{}, broken...)})
	} else {
		err = a.printBroken(broken)
	}
	switch took := time.Since(began).Round(time.Millisecond); {
	case err != nil:
		return err
	case len(broken) > 0:
		fmt.Fprintf(a.Stderr, "sluice sync check: broken: %d (%v)\n", len(broken), took)
		return cli.Exit("", cmdline.ExitFailed)
	default:
		fmt.Fprintf(a.Stderr, "sluice sync check: all is well (%v)\n", took)
	}
	return nil
}

// printBroken prints a line for each row that breaks an invariant.
func (a *app) printBroken(broken []syncstore.Broken) error {
	var b strings.Builder
	for _, broken := range broken {
		for _, row := range broken.Rows {
			fmt.Fprintf(&b, "%s: %s\n", broken.Name, render.Escape(row))
		}
		if broken.More {
			fmt.Fprintf(&b, "%s: and more\n", broken.Name)
		}
	}
	_, err := fmt.Fprint(a.Stdout, b.String())
	return err
}

// printJSON prints one object over several lines.
func printJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

func (a *app) runSyncBackup(ctx context.Context, cmd *cli.Command) error {
	file := cmd.Args().First()
	switch {
	case file == "":
		return cmdline.UsageError{Err: fmt.Errorf("say which FILE to write: see %s --help", cmd.FullName())}
	case cmd.Args().Len() > 1:
		return cmdline.UsageError{Err: fmt.Errorf("%s takes one FILE, got also %q", cmd.FullName(), cmd.Args().Get(1))}
	case file == "-" && cmd.Bool(flagSyncJSON):
		return cmdline.UsageError{Err: fmt.Errorf("standard output cannot take both the database and --%s", flagSyncJSON)}
	}
	err := a.backUpSync(ctx, cmd, file)
	if sqldb.Damaged(err) {
		return fmt.Errorf("%w. Keep your older backups. To save what is readable and list what is lost, see docs/reference/damage.md", err)
	}
	return err
}

func (a *app) backUpSync(ctx context.Context, cmd *cli.Command, file string) error {
	db, err := a.openSync(cmd)
	if err != nil {
		return err
	}
	if file == "-" {
		stream := func(w io.Writer) (int64, error) { return db.Stream(ctx, w) }
		return errors.Join(a.BackUpToStdout(ctx, cmd, stream), db.Close())
	}
	s, err := db.Backup(ctx, file)
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	if cmd.Bool(flagSyncJSON) {
		return printJSON(a.JSONOut(), s)
	}
	_, err = fmt.Fprintf(a.Stdout, "%s: %s, last seq %d%s\n", render.Escape(file), sizeText(s.FileBytes), s.LastSeq, epochText(s.Epochs))
	return err
}

// epochText describes the newest epoch.
func epochText(epochs []syncstore.Epoch) string {
	if len(epochs) == 0 {
		return ", no epoch"
	}
	e := epochs[0]
	return fmt.Sprintf(", epoch %d to %d of %s", e.Start, e.Last, render.Escape(e.OpenedAt))
}

// sizeText formats a size both rounded and exactly.
func sizeText(n int64) string {
	if n < 1000 {
		return fmt.Sprintf("%d bytes", n)
	}
	return fmt.Sprintf("%s (%d bytes)", units.RoundSize(n), n)
}
