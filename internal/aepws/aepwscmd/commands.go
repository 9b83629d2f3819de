package aepwscmd

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// app gives the commands their environment.
type app struct{ *cmdline.Env }

// Commands returns "sluice aepws" and its hidden copy, "sluice agent".
func Commands(env *cmdline.Env) []*cli.Command {
	a := &app{env}
	return []*cli.Command{a.aepwsCommand(), a.agentCommand()}
}
