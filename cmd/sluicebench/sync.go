package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/internal/sync"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/syncload"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

const (
	syncRelay = "sync-relay"
	syncProbe = "sync-probe"
	flagGroup = "group"
	flagAddr  = "addr"
	flagFor   = "for"
)

const syncHelp = `Measures pushes from 64 owners with and without group commit, a pull of 100,000
events, 1,000 chunks of 256 KiB, 10,000 waiting devices, event encryption and
decryption, and a device's first sync of 100,000 rows. Also measures AEP latency
under sync load. The relay is built into this program and runs in a separate
process. The report is written to sync.md in the --out directory.`

func (a *app) syncCommand() *cli.Command {
	return &cli.Command{
		Name:        "sync",
		Usage:       "measure the encrypted sync relay",
		Description: syncHelp,
		Flags:       []cli.Flag{outFlag(), quickFlag(), roundsFlag()},
		Action:      a.sheetAction(a.runSync),
	}
}

func (a *app) runSync(ctx context.Context, cmd *cli.Command, out io.Writer) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	p := syncload.Program{
		Path:  self,
		Relay: func(group int) []string { return []string{syncRelay, "--" + flagGroup, strconv.Itoa(group)} },
		Probe: func(addr string, d time.Duration) []string {
			return []string{syncProbe, "--" + flagAddr, addr, "--" + flagFor, d.String()}
		},
	}
	return syncload.Run(ctx, p, sheetOptions(cmd, syncload.Standard, syncload.Quick), out, a.stderr)
}

// syncRelayCommand is the relay of the sync command, settings from the
// environment.
func (a *app) syncRelayCommand() *cli.Command {
	return &cli.Command{
		Name:   syncRelay,
		Hidden: true,
		Flags:  []cli.Flag{&cli.IntFlag{Name: flagGroup}},
		Action: interruptible(func(ctx context.Context, cmd *cli.Command) error {
			cfg, err := config.FromEnv(os.LookupEnv)
			if err != nil {
				return cmdline.UsageError{Err: err}
			}
			for _, m := range cfg.Modules {
				if m, ok := m.(*sync.Module); ok {
					m.Config.GroupCount = cmd.Int(flagGroup)
				}
			}
			// Log at info level: the parent reads the admin address from the log.
			log := slog.New(slog.NewTextHandler(a.stderr, nil))
			return relay.Run(ctx, cfg, log, a.stdout, relay.Control{Version: "bench"})
		}),
	}
}

// syncProbeCommand is the prober of the sync command.
func (a *app) syncProbeCommand() *cli.Command {
	return &cli.Command{
		Name:   syncProbe,
		Hidden: true,
		Flags:  []cli.Flag{&cli.StringFlag{Name: flagAddr}, &cli.DurationFlag{Name: flagFor, Value: time.Second}},
		Action: func(ctx context.Context, cmd *cli.Command) error {
			if cmd.String(flagAddr) == "" {
				return cmdline.UsageError{Err: fmt.Errorf("--%s is required", flagAddr)}
			}
			return syncload.Probe(ctx, cmd.String(flagAddr), cmd.Duration(flagFor), a.stdout)
		},
	}
}
