package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/report"
	"github.com/sluice-relay/sluice/bench/scenario"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const (
	resultsFile  = "results.json"
	markdownFile = "report.md"
)

const runHelp = `Runs each scenario against the relay and its rivals, using the same client. Each
server runs in a separate process. Writes results.json, report.md and plots to the
--out directory, and prints a summary.

   sluicebench run --out bench/out
   sluicebench run --only 'fanout-ws-10k-*' --targets sluice,floor --rounds 5

The exit code is 1 if the relay lost, repeated or reordered an event, or if a load
failed.`

// errWrong means that the relay delivered incorrectly, not just slowly.
var errWrong = errors.New("a load failed or the relay delivered events incorrectly: see the report")

func (a *app) runCommand() *cli.Command {
	return &cli.Command{
		Name:        "run",
		Usage:       "run the benchmark suite",
		Description: runHelp,
		Flags: append(programFlags(),
			outFlag(),
			quickFlag(),
			&cli.StringFlag{Name: flagRev, Usage: "`REV` to name in the report"},
		),
		Action: interruptible(a.runSuite),
	}
}

// programFlags are the flags of all commands that run scenarios.
func programFlags() []cli.Flag {
	return []cli.Flag{
		relayFlag(),
		&cli.StringFlag{Name: flagRivals, Value: "bin/benchrivals", Usage: "`PATH` to the benchrivals binary; empty skips the rivals"},
		&cli.StringSliceFlag{Name: flagOnly, Usage: "run only scenarios that match `PATTERN`; may be repeated"},
		&cli.StringSliceFlag{Name: flagTargets, Usage: "comma-separated `TARGETS` to measure"},
		&cli.IntFlag{Name: flagRounds, Usage: "run `N` rounds instead of each scenario's default"},
		envFlag(),
	}
}

// options reads the programFlags.
func (a *app) options(cmd *cli.Command) scenario.Options {
	return scenario.Options{
		Relay: cmd.String(flagRelay), Rivals: cmd.String(flagRivals),
		Only: cmd.StringSlice(flagOnly), Targets: cmd.StringSlice(flagTargets),
		Rounds: cmd.Int(flagRounds), Env: cmd.StringSlice(flagEnv),
		Progress: progress(a.stderr),
	}
}

// progress starts a line when a measurement begins and ends it with the
// outcome.
func progress(w io.Writer) func(scenario.Step) {
	began := time.Now()
	return func(s scenario.Step) {
		if s.Done {
			fmt.Fprintf(w, " %s\n", s.Text)
			return
		}
		fmt.Fprintf(w, "[%3d/%d %s] %-16s %-14s %d/%d", s.Number, s.Of,
			time.Since(began).Truncate(time.Second), s.Scenario, s.Target, s.Round, s.Rounds)
	}
}

func (a *app) runSuite(ctx context.Context, cmd *cli.Command) error {
	debug.SetGCPercent(clientGCPercent)
	o := a.options(cmd)
	o.Quick = cmd.Bool(flagQuick)
	rep := &report.Report{
		Format: report.Format, Suite: report.SuiteFull, Revision: cmd.String(flagRev),
		Started: time.Now().UTC().Truncate(time.Second), Machine: report.Describe(),
	}
	if o.Quick {
		rep.Suite = report.SuiteQuick
	}
	results, failed := scenario.Run(ctx, o)
	switch {
	case errors.Is(failed, scenario.ErrNothing):
		return cmdline.UsageError{Err: fmt.Errorf("%w: run sluicebench list to see the scenarios", failed)}
	case failed != nil && !errors.Is(failed, scenario.ErrFailed):
		return failed
	}
	rep.Results, rep.Took = results, time.Since(rep.Started).Truncate(time.Second)
	if err := a.write(cmd.String(flagOut), rep); err != nil {
		return errors.Join(err, failed)
	}
	for i := range results {
		if r := &results[i]; r.Target == report.TargetSluice && r.Wrong() > 0 {
			return errors.Join(errWrong, failed)
		}
	}
	return failed
}

// write writes the report in all its forms.
func (a *app) write(dir string, rep *report.Report) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := report.WriteFile(filepath.Join(dir, resultsFile), rep); err != nil {
		return err
	}
	return a.render(dir, rep)
}

// render writes the Markdown and plots, and prints a summary.
func (a *app) render(dir string, rep *report.Report) (err error) {
	if _, err := report.WritePlots(dir, rep); err != nil {
		return err
	}
	f, err := os.Create(filepath.Join(dir, markdownFile))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := report.WriteMarkdown(f, rep); err != nil {
		return err
	}
	fmt.Fprintln(a.stdout)
	if err := report.WriteHeadline(a.stdout, rep); err != nil {
		return err
	}
	_, err = fmt.Fprintf(a.stdout, "\nFull report: %s (%s, %d cores)\n",
		filepath.Join(dir, markdownFile), runtime.Version(), rep.Machine.Cores)
	return err
}

func (a *app) listCommand() *cli.Command {
	return &cli.Command{
		Name:  "list",
		Usage: "list the scenarios and their targets",
		Action: func(_ context.Context, cmd *cli.Command) error {
			if err := cmdline.NoArguments(cmd); err != nil {
				return err
			}
			for _, s := range scenario.Suite() {
				fmt.Fprintf(a.stdout, "%-16s %d rounds: %s\n", s.Name, s.Rounds, strings.Join(s.Targets, " "))
				for _, l := range s.Loads {
					if l.Name != "" {
						fmt.Fprintf(a.stdout, "    %-20s %s\n", l.Name, l.Title)
					}
				}
			}
			return nil
		},
	}
}

func (a *app) reportCommand() *cli.Command {
	return &cli.Command{
		Name:      "report",
		Usage:     "regenerate the report and plots next to a results.json",
		ArgsUsage: "FILE",
		Action: func(_ context.Context, cmd *cli.Command) error {
			names, err := arguments(cmd, 1)
			if err != nil {
				return err
			}
			rep, err := report.ReadFile(names[0])
			if err != nil {
				return err
			}
			return a.render(filepath.Dir(names[0]), rep)
		},
	}
}

func (a *app) compareCommand() *cli.Command {
	return &cli.Command{
		Name:      "compare",
		Usage:     "show what changed from one results.json to another",
		ArgsUsage: "OLD NEW",
		Action: func(_ context.Context, cmd *cli.Command) error {
			names, err := arguments(cmd, 2)
			if err != nil {
				return err
			}
			before, err := report.ReadFile(names[0])
			if err != nil {
				return err
			}
			after, err := report.ReadFile(names[1])
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(a.stdout, report.Compare(before, after))
			return err
		},
	}
}

// arguments returns the arguments of a command that takes n of them.
func arguments(cmd *cli.Command, n int) ([]string, error) {
	if args := cmd.Args().Slice(); len(args) == n {
		return args, nil
	}
	return nil, cmdline.UsageError{Err: fmt.Errorf("%s takes %s: see %[1]s --help", cmd.FullName(), cmd.ArgsUsage)}
}
