package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/otlpload"
	"github.com/sluice-relay/sluice/bench/runner"
)

const otlpHelp = `Sends OpenTelemetry spans as fast as the relay takes them, in protobuf and in JSON:
a coding agent's mix, of which most are dropped, and a framework's, of which none is.
Measures records a second, the relay's CPU time for a record, and how long the loops
take to answer meanwhile. The report is written to otlp.md in the --out directory.`

func otlpEntry() entry {
	return entry{
		name: "otlp", usage: "measure the intake of OpenTelemetry", help: otlpHelp,
		benchmark: func(_ *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			return sizes(o, otlpload.Standard, otlpload.Quick).Benchmark(), nil
		},
	}
}
