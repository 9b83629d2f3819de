package aepcmd

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// app gives the commands their environment.
type app struct{ *cmdline.Env }

// Commands returns the commands of the aep surface, in the order of the help.
func Commands(env *cmdline.Env) []*cli.Command {
	a := &app{env}
	return []*cli.Command{
		a.loginCommand(), a.logoutCommand(), a.openCommand(), a.tailCommand(), a.forwardCommand(), a.emitCommand(), a.controlCommand(),
		a.sessionsCommand(), a.timelineCommand(), a.usageCommand(), a.fleetsCommand(), a.historyCommand(), a.validateCommand(), a.demoCommand(),
	}
}
