package adaptercmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// presenceEffects says what each presence does to questions.
var presenceEffects = map[adapter.Presence]string{
	adapter.Here: "questions go to the tool's window at once",
	adapter.Away: "questions wait " + adapter.Duration(adapter.AwayWait).String() + " for a remote answer",
	"":           "questions wait for --question-timeout",
}

func (a *app) adapterPresenceCommand(presence adapter.Presence, usage string) *cli.Command {
	return &cli.Command{
		Name:  string(presence),
		Usage: usage,
		Description: `Most tools show no dialog while a hook waits for a remote answer. "here" and "away" set that wait for all sessions, ` +
			"also for hooks that wait already, until you change it. Claude Code's main dialog shows at once, so neither shortens its wait.",
		Flags: []cli.Flag{&cli.BoolFlag{Name: "off", Usage: "wait for --question-timeout again"}},
		Action: func(_ context.Context, cmd *cli.Command) error {
			dir, err := a.adapterDir(cmd)
			if err = cmp.Or(cmdline.NoArguments(cmd), err); err != nil {
				return err
			}
			p := presence
			if cmd.Bool("off") {
				p = ""
			}
			if err := adapter.SavePresence(dir, p); err != nil {
				return err
			}
			_, err = fmt.Fprintln(a.Stdout, presenceEffects[p])
			return err
		},
	}
}
