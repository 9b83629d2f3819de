package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/scenario"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// The files of "run", without their extensions.
const (
	runData = "results"
	runPage = "report"
)

const runHelp = `Runs each scenario against the relay, and some against the floors, using the same
client. Each server runs in a separate process. Writes results.json, report.md and plots
to the --out directory, and prints the report.

   sluicebench run --out bench/out
   sluicebench run --only 'fanout-ws-10k-*' --targets sluice,floor --rounds 5

The exit code is 1 if the relay lost, repeated or reordered an event, or if a load
failed.`

func runSuiteEntry() entry {
	return entry{
		name: "run", usage: "run the benchmark suite", help: runHelp, data: runData, page: runPage,
		flags: []cli.Flag{
			&cli.StringSliceFlag{Name: flagOnly, Usage: "run only scenarios that match `PATTERN`; may be repeated"},
			&cli.StringSliceFlag{Name: flagTargets, Usage: "comma-separated `TARGETS` to measure"},
			&cli.StringFlag{Name: flagRivals, Value: "bin/benchrivals", Usage: "`PATH` to the benchrivals binary; empty skips the floors"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			return scenario.Benchmark(scenario.Selection{Only: cmd.StringSlice(flagOnly), Targets: cmd.StringSlice(flagTargets)}, o)
		},
	}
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
		Name:        "report",
		Usage:       "regenerate the report and plots next to a file of results",
		Description: "The report of results.json is report.md, and that of any other NAME.json is NAME.md.",
		ArgsUsage:   "FILE",
		Action: func(_ context.Context, cmd *cli.Command) error {
			names, err := arguments(cmd, 1)
			if err != nil {
				return err
			}
			return a.renderAgain(names[0])
		},
	}
}

func (a *app) renderAgain(file string) error {
	if info, err := os.Stat(file); err == nil && info.IsDir() {
		return fmt.Errorf("%s is a directory: name a file of results in it", file)
	}
	run, err := results.Read(file)
	if err != nil {
		return err
	}
	dir, page := filepath.Dir(file), strings.TrimSuffix(filepath.Base(file), ".json")
	if page == runData {
		page = runPage
	}
	if err := run.Render(dir, page); err != nil {
		return err
	}
	return a.print(run, filepath.Join(dir, page+".md"))
}

func (a *app) compareCommand() *cli.Command {
	return &cli.Command{
		Name:        "compare",
		Usage:       "show what changed from one run to another",
		Description: "OLD and NEW are files of results, or directories with such files.",
		ArgsUsage:   "OLD NEW",
		Action: func(_ context.Context, cmd *cli.Command) error {
			names, err := arguments(cmd, 2)
			if err != nil {
				return err
			}
			before, err := results.Read(names[0])
			if err != nil {
				return err
			}
			after, err := results.Read(names[1])
			if err != nil {
				return err
			}
			changes, err := results.Compare(before, after)
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(a.stdout, changes)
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
