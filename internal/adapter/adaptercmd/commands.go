package adaptercmd

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// app gives the commands their environment.
type app struct {
	*cmdline.Env
	brief bool // "install" shows neither its change nor the settings
}

// Commands returns "sluice adapter" and "sluice ask".
func Commands(env *cmdline.Env) []*cli.Command {
	a := &app{Env: env}
	return []*cli.Command{a.adapterCommand(), a.askCommand()}
}
