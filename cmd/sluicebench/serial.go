package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/runner"
)

const serialHelp = `Profiles the relay in memory under the teams' events and subscriptions, and adds up
the CPU time of an event under each lock that every event takes. The longest of these
limits a node with many cores. Then saturates a relay that has a history, and counts
the events that it stores.
Needs Go to read the profiles. The report is written to serial.md in the --out directory.`

func serialEntry() entry {
	return entry{
		name: "serial", usage: "measure the steps that only one core can do", help: serialHelp,
		flags: []cli.Flag{
			&cli.FloatFlag{Name: flagRate, Value: fleetload.StandardSerial.Rate, Usage: "publish `N` events a second to the relay in memory"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (b runner.Benchmark, err error) {
			m := sizes(o, fleetload.StandardSerial, fleetload.QuickSerial)
			applyFlag(cmd, flagRate, cmd.Float, &m.Rate)
			m.Client, err = fleetClientArgs()
			if err != nil {
				return b, err
			}
			return m.Benchmark()
		},
	}
}
