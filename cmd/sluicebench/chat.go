package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/chatload"
	"github.com/sluice-relay/sluice/bench/runner"
)

const chatHelp = `Streams 1,000 replies at once, each at 50 tokens a second, with and without joining.
Measures the time to the first piece, the relay's CPU time, and the bytes that its
history stores. The report is written to chat.md in the --out directory.

With --packages, it also measures the CPU time of a reply with the AI SDK and with
AG-UI. For that, run it in the checkout, with Node 26 on PATH.`

func chatEntry() entry {
	return entry{
		name: "chat", usage: "measure streamed replies", help: chatHelp,
		flags: []cli.Flag{
			&cli.StringFlag{Name: "packages", Usage: "`DIR` in which npm has installed ai and @ag-ui/client"},
			&cli.StringFlag{Name: "base-tree", Usage: "`DIR` with a second checkout whose chat for the AI SDK is measured"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			c := sizes(o, chatload.Standard, chatload.Quick)
			c.Packages = cmd.String("packages")
			c.BaseTree = cmd.String("base-tree")
			return c.Benchmark(), nil
		},
	}
}
