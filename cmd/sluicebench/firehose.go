package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/firehoseload"
	"github.com/sluice-relay/sluice/bench/runner"
)

const firehoseHelp = `Measures delivery of 1.2 KB commits to 1,000 and 10,000 consumers and compares it
with a bare write loop (the floor). Also measures 100 readers alongside 1,000
stalled consumers, and relaying an upstream host's stream. The report is written
to firehose.md in the --out directory.`

func firehoseEntry() entry {
	return entry{
		name: "firehose", usage: "measure the repository event stream", help: firehoseHelp,
		flags: []cli.Flag{
			&cli.StringFlag{Name: flagRivals, Value: "bin/benchrivals", Usage: "`PATH` to the benchrivals binary, which has the floor"},
		},
		benchmark: func(_ *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			return firehoseload.Benchmark(sizes(o, firehoseload.Standard, firehoseload.Quick)), nil
		},
	}
}
