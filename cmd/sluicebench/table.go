package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/speedtable"
)

const tableHelp = `Measures the README's table on this machine: the relay with the settings of "sluice init",
beside NATS and Centrifugo. It runs one round of these loads, in about a quarter of an hour:

   one-event      the memory of 10,000 idle subscribers, and then 100 events to all of them
   fan-out-1s     the highest rate of fan-out that holds for 30 s with a p99 under 1 s
   fan-out-100ms  the same under 100 ms
   streams        the highest rate of streams that holds for 30 s with a p99 under 250 ms
   quiet, deltas  the median latency of a quiet relay, and of 100 streaming sessions

The last two have three forms, such as quiet-synced: in unstored nobody stores, in synced
each event is synced before it is delivered, and in unsynced JetStream stores without a sync.

The servers are sluice, nats and centrifugo. "make peers" installs the peers; missing ones
are skipped. The report is written to table.md in the --out directory.

   sluicebench table --rounds 3
   sluicebench table --only streams,sluice
   sluicebench table --only quiet,deltas-synced`

func tableEntry() entry {
	return entry{
		name: "table", usage: "measure the README's table on this machine", help: tableHelp,
		flags: []cli.Flag{
			&cli.StringSliceFlag{Name: flagOnly, Usage: "run only the loads and servers with these comma-separated `NAMES`"},
			&cli.IntFlag{Name: flagConsumers, Value: fleetload.StandardConsumers, Usage: "scale the fan-out to `N` subscribers; fewer also shrink one-event and streams"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (b runner.Benchmark, err error) {
			t := sizes(o, speedtable.Standard, speedtable.Quick)
			t.Relay = o.Relay
			t.Only = cmd.StringSlice(flagOnly)
			applyFlag(cmd, flagConsumers, cmd.Int, &t.Fleet.Consumers)
			t.Fleet.Client, err = fleetClientArgs()
			if err != nil {
				return b, err
			}
			return t.Benchmark()
		},
	}
}
