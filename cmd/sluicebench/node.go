package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/nodeload"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

const nodeHelp = `Runs 10,000, 100,000 and 1,000,000 consumers through one loop of the real engine,
on simulated sockets. Measures the heap, idle CPU and the longest turn, also during
a mass reconnect. It needs about 3 GB of memory. The report is written to node.md
in the --out directory.`

func nodeEntry() entry {
	return entry{
		name: "node", usage: "measure a large node on simulated sockets", help: nodeHelp,
		flags: []cli.Flag{
			&cli.IntFlag{Name: flagConsumers, Usage: "simulate only `N` consumers, a multiple of 200", HideDefault: true},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			o.Options = server.Options{} // there is no process, disk or network to set up
			if cmd.IsSet(flagConsumers) {
				return nodeload.Benchmark([]int{cmd.Int(flagConsumers)})
			}
			return nodeload.Benchmark(sizes(o, nodeload.Standard, nodeload.Quick))
		},
	}
}
