package aepcmd

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// Flags of demo.
const (
	flagDemoAgents   = "agents"
	flagDemoRate     = "rate"
	flagDemoDuration = "duration"
	flagDemoSeed     = "seed"
	flagDemoHTTP     = "http"
	flagDemoPlain    = "plain-names"
)

const demoHelp = `Publishes valid events from simulated agents. Their sessions have
runs, steps and tool calls, some slow and some failing. The agents report
progress, ask questions, delegate to sub-agents, and occasionally fail or
restart in a new epoch. Each belongs to a project, a host and a person, and
reports tokens and cost. All these names begin with "demo-", so the made-up cost
has its own rows in "sluice usage" and on the board. It does count in the totals
of the day and of the token's fleet. On a relay that has no real agents, use
--plain-names to leave the prefix out.

Run these in two terminals:

   sluice serve
   sluice demo

Watch the events in a third:

   sluice tail

Watch only these agents (demo prints their tag when it starts):

   sluice tail --filter '{"demofleet":"7f3a"}'

If the relay and demo have a token, as they do with "sluice up", the agents
obey commands. A few questions at a time then wait three minutes for your answer.
Answer them on the board, or as the status line shows:

   sluice up
   sluice demo
   sluice control pause --session coder-1.7f3a.1

Run more agents for 30 seconds, reproducibly:

   sluice demo --agents 50 --rate 500 --duration 30s --seed 1

The same seed produces the same events and IDs, so the relay and its
subscribers treat a second run as duplicates.

Each agent uses a WebSocket. With --http the agents use POST and receive no
commands. If the relay is unreachable, the agents wait for it. demo stops
after --duration or on SIGINT or SIGTERM; connected agents end their sessions
first.

demo reports how many events the relay has accepted, while it runs and on
exit.

Exit codes: 0 success; 1 the relay refused the agents or accepted no event; 78
invalid command line or environment.`

func (a *app) demoCommand() *cli.Command {
	return &cli.Command{
		Name:        "demo",
		Usage:       "publish events from simulated agents",
		Description: demoHelp,
		Flags: append(
			cmdline.RelayFlags(),
			&cli.IntFlag{Name: flagDemoAgents, Usage: "`NUMBER` of agents, 1 to " + strconv.Itoa(fleet.MaxAgents), Value: 6},
			&cli.FloatFlag{
				Name: flagDemoRate, DefaultText: "one for every two agents, at least 5",
				Usage: "total `RATE` in events per second, at most " + strconv.Itoa(fleet.MaxRate),
			},
			&cmdline.DurationFlag{Name: flagDemoDuration, Usage: "stop after this `DURATION`", DefaultText: "until interrupted"},
			&cli.Uint64Flag{Name: flagDemoSeed, Usage: "`NUMBER` that seeds the simulation", DefaultText: "random"},
			&cli.BoolFlag{Name: flagDemoHTTP, Usage: "send by POST instead of WebSockets"},
			&cli.BoolFlag{Name: flagDemoPlain, Usage: `do not begin names with "demo-"`},
		),
		Action: a.runDemo,
	}
}

func (a *app) runDemo(ctx context.Context, cmd *cli.Command) error {
	cmdline.RunUntilStopped(ctx)
	if err := cmdline.NoArguments(cmd); err != nil {
		return err
	}
	relay, err := a.Relay(cmd)
	if err != nil {
		return err
	}
	relay = relay.ForPublishing()
	seed := cmd.Uint64(flagDemoSeed)
	if !cmd.IsSet(flagDemoSeed) {
		var b [8]byte
		_, _ = rand.Read(b[:]) // it never fails
		seed = binary.LittleEndian.Uint64(b[:])
	}
	duration := cmd.Duration(flagDemoDuration)
	if cmd.IsSet(flagDemoDuration) && duration < time.Second {
		return cmdline.UsageError{Err: fmt.Errorf("--%s is less than 1s", flagDemoDuration)}
	}
	o := demo.Options{
		Relay:    relay,
		Fleet:    fleet.Config{Seed: seed, Agents: cmd.Int(flagDemoAgents), Rate: cmd.Float(flagDemoRate)},
		Duration: duration, HTTP: cmd.Bool(flagDemoHTTP), Status: a.Log(),
	}
	o.Fleet.PlainNames = cmd.Bool(flagDemoPlain)
	if !cmd.IsSet(flagDemoRate) {
		o.Fleet.Rate = max(5, float64(o.Fleet.Agents)/2)
	}
	if err := o.Fleet.Validate(); err != nil {
		return cmdline.UsageError{Err: err}
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer a.NoteSignal(ctx, stop)()
	if err := demo.Run(ctx, o); err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	return nil
}
