package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/runner"
)

const boardHelp = `Plays the demo's agents five times, each on a new relay: with nobody watching, with
viewers of all rows, with the same viewers following all events, with ten times as
many viewers of one team's rows, and with a viewer for each agent who has her own
token. Measures the relay's CPU, the bytes sent, and how soon a question reaches its
last viewer. The report is written to board.md in the --out directory.`

const (
	flagViewers       = "viewers"
	flagQuestionEvery = "question-every"
)

func boardEntry() entry {
	flags := []cli.Flag{
		&cli.IntFlag{Name: flagRounds, Value: 1, Usage: "measure `N` times as long"},
		&cli.IntFlag{Name: flagViewers, Value: fleetload.StandardBoard.Viewers, Usage: "connect `N` viewers of all rows, and ten times as many in teams"},
		&cli.IntFlag{Name: flagQuestionEvery, Value: fleetload.StandardBoard.QuestionEvery, Usage: "let at most one in `N` events be a question; 1 keeps all of the demo's"},
	}
	return entry{name: "board", usage: "measure viewers of the session list", help: boardHelp, flags: flags, benchmark: boardBenchmark}
}

func boardBenchmark(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
	b := sizes(o, fleetload.StandardBoard, fleetload.QuickBoard)
	applyFlag(cmd, flagQuestionEvery, cmd.Int, &b.QuestionEvery)
	applyFlag(cmd, flagViewers, cmd.Int, &b.Viewers)
	return b.Benchmark(o.Rounds)
}
