package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/syncload"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/sync"
)

const syncHelp = `Measures pushes from 64 owners with and without group commit, a pull of 100,000
events, 1,000 chunks of 256 KiB, 10,000 waiting devices, event encryption and
decryption, and a device's first sync of 100,000 rows. Also measures AEP latency
under sync load. The relay is built into this program and runs in a separate
process. The report is written to sync.md in the --out directory.`

func syncEntry() entry {
	return entry{
		name: "sync", usage: "measure the encrypted sync relay", help: syncHelp,
		flags: []cli.Flag{
			&cli.StringFlag{Name: flagRelay, DefaultText: "the built-in relay", Usage: "`PATH` to a sluice binary, which runs only with group commit"},
		},
		benchmark: func(_ *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			debug.SetGCPercent(100) // this process is measured too, as a device
			self, err := os.Executable()
			return syncload.Benchmark(sizes(o, syncload.Standard, syncload.Quick), self, o.Relay), err
		},
	}
}

// syncRelayCommand is the relay of the sync command, settings from the
// environment.
func (a *app) syncRelayCommand() *cli.Command {
	return &cli.Command{
		Name:   syncload.RelayCommand,
		Hidden: true,
		Flags:  []cli.Flag{&cli.IntFlag{Name: syncload.FlagGroup}},
		Action: interruptible(func(ctx context.Context, cmd *cli.Command) error {
			cfg, err := config.FromEnv(os.LookupEnv)
			if err != nil {
				return cmdline.UsageError{Err: err}
			}
			for _, m := range cfg.Modules {
				if m, ok := m.(*sync.Module); ok {
					m.Config.GroupCount = cmd.Int(syncload.FlagGroup)
				}
			}
			log := slog.New(slog.NewTextHandler(a.stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
			return relay.Run(ctx, cfg, log, a.stdout, relay.Control{Version: "bench"})
		}),
	}
}

// syncProbeCommand is the prober of the sync command.
func (a *app) syncProbeCommand() *cli.Command {
	return &cli.Command{
		Name:   syncload.ProbeCommand,
		Hidden: true,
		Flags:  []cli.Flag{&cli.StringFlag{Name: syncload.FlagAddr}, &cli.DurationFlag{Name: syncload.FlagFor, Value: time.Second}},
		Action: func(ctx context.Context, cmd *cli.Command) error {
			if cmd.String(syncload.FlagAddr) == "" {
				return cmdline.UsageError{Err: fmt.Errorf("--%s is required", syncload.FlagAddr)}
			}
			return syncload.Probe(ctx, cmd.String(syncload.FlagAddr), cmd.Duration(syncload.FlagFor), a.stdout)
		},
	}
}
