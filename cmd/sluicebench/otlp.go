package main

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/otlpload"
)

const otlpHelp = `Sends OpenTelemetry spans as fast as the relay takes them, in protobuf and in JSON:
a coding agent's mix, of which most are dropped, and a framework's, of which none is.
Measures records a second, the relay's CPU time for a record, and how long the loops
take to answer meanwhile. The report is written to otlp.md in the --out directory.`

func (a *app) otlpCommand() *cli.Command {
	return a.suite("otlp", "measure the intake of OpenTelemetry", otlpHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			return sheetOptions(cmd, otlpload.Standard, otlpload.Quick).Run(ctx, launcher(cmd), out, a.stderr)
		})
}
