package main

import (
	"errors"
	"fmt"
	"os/exec"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/restartload"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

const restartHelp = `Fills a small and a large SQLite log. Against --base, it compares the CPU time of an
ingested event, and of a start after a stop and after a kill. It then compares the start
at both sizes, looks up sessions in the large log, and says how much space a team needs.
Set TMPDIR to choose the disk. The report is written to restart.md in the --out directory.`

func restartEntry() entry {
	return entry{
		name: "restart", usage: "measure starting on a full history", help: restartHelp,
		flags: []cli.Flag{
			&cli.StringFlag{Name: "size", Value: "1GiB", Usage: "`SIZE` of the small log"},
			&cli.StringFlag{Name: "large-size", Value: "10GiB", Usage: "`SIZE` of the large log"},
			&cli.DurationFlag{Name: "window", Value: restartload.Standard.Window, Usage: "count CPU time for this `DURATION` after a start"},
			&cli.StringFlag{Name: "data", Usage: "keep the logs in `DIR`, or use those that are there"},
			&cli.StringFlag{Name: "base", Usage: "`PATH` to an earlier sluice to compare with"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (b runner.Benchmark, err error) {
			r := sizes(o, restartload.Standard, restartload.Quick)
			r.Dir, r.Base = cmd.String("data"), cmd.String("base")
			applyFlag(cmd, "window", cmd.Duration, &r.Window)
			err = errors.Join(applyLogSize(cmd, "size", &r.Small), applyLogSize(cmd, "large-size", &r.Large), findProgram(r.Base))
			if err != nil {
				return b, err
			}
			return r.Benchmark()
		},
	}
}

// applyLogSize overrides the size of a history if its flag was given.
func applyLogSize(cmd *cli.Command, flag string, option *int64) error {
	if !cmd.IsSet(flag) {
		return nil
	}
	size, err := units.ParseSize(cmd.String(flag))
	if err != nil || size < 1<<20 {
		return fmt.Errorf("%w: --%s must be a size of at least 1MiB, not %q", runner.ErrOptions, flag, cmd.String(flag))
	}
	*option = size
	return nil
}

// findProgram fails if a path is given and names no program. The runner would only note that.
func findProgram(path string) (err error) {
	if path != "" {
		_, err = exec.LookPath(path)
	}
	return err
}
