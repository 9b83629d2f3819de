package adaptercmd

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// app gives the commands their environment.
type app struct{ *cmdline.Env }

// Commands returns "sluice adapter".
func Commands(env *cmdline.Env) []*cli.Command {
	a := &app{env}
	return []*cli.Command{a.adapterCommand()}
}
