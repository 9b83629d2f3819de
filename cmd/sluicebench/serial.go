package main

import (
	"errors"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/runner"
)

const serialHelp = `Profiles the relay in memory under the fan-out's events and subscriptions, and adds up
the CPU time of an event under each lock that every event takes. The longest of these
limits a node with many cores. Then saturates a relay that has a history, and counts
the events that it stores. The loads are:

   memory     2,000 sessions without a history
   history    2,000 sessions in 20 fleets, with a full history of 64MiB
   sessions   20,000 sessions in 200 fleets, with a history of --size

Needs Go to read the profiles. The report is written to serial.md in the --out directory.`

func serialEntry() entry {
	return entry{
		name: "serial", usage: "measure the steps that only one core can do", help: serialHelp,
		flags: []cli.Flag{
			&cli.FloatFlag{Name: flagRate, Value: fleetload.StandardSerial.Rate, Usage: "publish `N` events a second to the relay in memory"},
			&cli.StringSliceFlag{Name: flagOnly, Usage: "run only the loads with these comma-separated `NAMES`"},
			&cli.StringFlag{Name: "size", DefaultText: "16GiB", Usage: "`SIZE` of the history for 20,000 sessions"},
			&cli.StringFlag{Name: "base", Usage: "`PATH` to a second sluice binary to measure"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (b runner.Benchmark, err error) {
			m := sizes(o, fleetload.StandardSerial, fleetload.QuickSerial)
			applyFlag(cmd, flagRate, cmd.Float, &m.Rate)
			m.Only = cmd.StringSlice(flagOnly)
			m.Base = cmd.String("base")
			m.Client, err = fleetClientArgs()
			err = errors.Join(err, applyLogSize(cmd, "size", &m.LargeHistoryBytes), findProgram(m.Base))
			if err != nil {
				return b, err
			}
			return m.Benchmark()
		},
	}
}
