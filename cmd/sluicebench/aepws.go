package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/aepwsload"
	"github.com/sluice-relay/sluice/bench/runner"
)

const aepwsHelp = `Measures delivery to 1,000 and 10,000 aep-0.1 sessions and compares it with the
relay's AEP surface. Also measures acknowledged publishing with and without
group commit, heartbeats for 10,000 idle sessions, and a replay of 100,000 events
during live traffic. The relay runs in a separate process. The report is written
to aepws.md in the --out directory.`

func aepwsEntry() entry {
	return entry{
		name: "aepws", usage: "measure the aep-0.1 WebSocket binding", help: aepwsHelp,
		benchmark: func(_ *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			return aepwsload.Benchmark(sizes(o, aepwsload.Standard, aepwsload.Quick)), nil
		},
	}
}
