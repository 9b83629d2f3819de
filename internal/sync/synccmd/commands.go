package synccmd

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// app gives the commands their environment.
type app struct{ *cmdline.Env }

// Commands returns "sluice sync" and "sluice device".
func Commands(env *cmdline.Env) []*cli.Command {
	a := &app{env}
	return []*cli.Command{a.syncCommand(), a.deviceCommand()}
}
