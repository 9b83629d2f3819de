package main

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/chatload"
)

const chatHelp = `Streams 1,000 replies at once, each at 50 tokens a second, with and without joining.
Measures the time to the first piece, the relay's CPU time, and the bytes that its
history stores. The report is written to chat.md in the --out directory.`

func (a *app) chatCommand() *cli.Command {
	return a.suite("chat", "measure streamed replies", chatHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			return sheetOptions(cmd, chatload.Standard, chatload.Quick).Run(ctx, launcher(cmd), out, a.stderr)
		})
}
