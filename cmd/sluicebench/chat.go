package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/chatload"
	"github.com/sluice-relay/sluice/bench/runner"
)

const chatHelp = `Streams 1,000 replies at once, each at 50 tokens a second, with and without joining.
Measures the time to the first piece, the relay's CPU time, and the bytes that its
history stores. The report is written to chat.md in the --out directory.`

func chatEntry() entry {
	return entry{
		name: "chat", usage: "measure streamed replies", help: chatHelp,
		benchmark: func(_ *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			return sizes(o, chatload.Standard, chatload.Quick).Benchmark(), nil
		},
	}
}
