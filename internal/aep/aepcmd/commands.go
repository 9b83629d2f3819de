package aepcmd

import (
	"sync"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// app gives the commands their environment. It serves one run of one command.
type app struct {
	// Immutable after construction.
	*cmdline.Env

	// Guarded by mu.
	mu    sync.Mutex
	relay *client.Relay
}

// Relay is [cmdline.Env.Relay], but returns the same relay to all steps of the command. So they
// share its connections, and a token on standard input is read once.
func (a *app) Relay(cmd *cli.Command) (_ *client.Relay, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.relay == nil {
		a.relay, err = a.Env.Relay(cmd)
	}
	return a.relay, err
}

// Commands returns the commands of the aep surface, in the order of the help.
func Commands(env *cmdline.Env) []*cli.Command {
	a := &app{Env: env}
	return []*cli.Command{
		a.loginCommand(), a.logoutCommand(), a.openCommand(), a.tailCommand(), a.forwardCommand(), a.emitCommand(), a.controlCommand(),
		a.sessionsCommand(), a.timelineCommand(), a.approvalsCommand(), a.usageCommand(), a.fleetsCommand(), a.historyCommand(),
		a.validateCommand(), a.demoCommand(),
	}
}
