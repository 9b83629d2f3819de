package main

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/restartload"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

const restartHelp = `Fills a small and a large SQLite log. Against --base, it compares the CPU time of an
ingested event, and of a start after a stop and after a kill. It then compares the start
at both sizes, looks up sessions in the large log, and says how much space a team needs.
Set TMPDIR to choose the disk. The report is written to restart.md in the --out directory.`

func (a *app) restartCommand() *cli.Command {
	return a.suite("restart", "measure starting on a full history", restartHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) (err error) {
			o := sheetOptions(cmd, restartload.Standard, restartload.Quick)
			o.Dir, o.Base = cmd.String("data"), baseLauncher(cmd)
			if cmd.IsSet("window") {
				o.Window = cmd.Duration("window")
			}
			o.Small, err = logSize(cmd, "size", o.Small)
			if err != nil {
				return err
			}
			o.Large, err = logSize(cmd, "large-size", o.Large)
			if err != nil {
				return err
			}
			return o.Run(ctx, launcher(cmd), out, a.stderr)
		},
		&cli.StringFlag{Name: "size", Value: "1GiB", Usage: "`SIZE` of the small log"},
		&cli.StringFlag{Name: "large-size", Value: "10GiB", Usage: "`SIZE` of the large log"},
		&cli.DurationFlag{Name: "window", Value: restartload.Standard.Window, Usage: "count CPU time for this `DURATION` after a start"},
		&cli.StringFlag{Name: "data", Usage: "keep the logs in `DIR`, or use those that are there"},
		&cli.StringFlag{Name: "base", Usage: "`PATH` to an earlier sluice to compare with"},
	)
}

// logSize returns the size of a history that a flag sets, or else usual.
func logSize(cmd *cli.Command, flag string, usual int64) (int64, error) {
	if !cmd.IsSet(flag) {
		return usual, nil
	}
	size, err := units.ParseSize(cmd.String(flag))
	if err != nil || size < 1<<20 {
		return 0, cmdline.UsageError{Err: fmt.Errorf("--%s must be a size of at least 1MiB, not %q", flag, cmd.String(flag))}
	}
	return size, nil
}

// baseLauncher applies --base and --env. It returns nil without --base.
func baseLauncher(cmd *cli.Command) harness.Launcher {
	if cmd.String("base") == "" {
		return nil
	}
	return harness.Command(cmd.String("base"), []string{"serve"}, cmd.StringSlice(flagEnv)...)
}
