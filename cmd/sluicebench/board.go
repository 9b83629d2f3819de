package main

import (
	"context"
	"errors"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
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

func (a *app) boardCommand() *cli.Command {
	return a.suite("board", "measure viewers of the session list", boardHelp, a.runBoard,
		&cli.IntFlag{Name: flagViewers, Value: fleetload.StandardBoard.Viewers, Usage: "connect `N` viewers of all rows, and ten times as many in teams"},
		&cli.IntFlag{Name: flagQuestionEvery, Value: fleetload.StandardBoard.QuestionEvery, Usage: "let at most one in `N` events be a question; 1 keeps all of the demo's"},
	)
}

func (a *app) runBoard(ctx context.Context, cmd *cli.Command, out io.Writer) error {
	b := sheetOptions(cmd, fleetload.StandardBoard, fleetload.QuickBoard)
	b.QuestionEvery = cmd.Int(flagQuestionEvery)
	if cmd.IsSet(flagViewers) {
		b.Viewers = cmd.Int(flagViewers)
	}
	err := b.Run(ctx, fleetload.Options{Relay: cmd.String(flagRelay), Env: cmd.StringSlice(flagEnv), Progress: a.stderr}, out)
	if errors.Is(err, fleetload.ErrOptions) {
		return cmdline.UsageError{Err: err}
	}
	return err
}
