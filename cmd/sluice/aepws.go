package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsclient"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

const (
	envAEPWSToken = "AEPWS_TOKEN"
	// defaultAEPWSURL is the surface's address on a relay with default settings.
	defaultAEPWSURL = "ws://127.0.0.1:8787" + aepwsclient.DefaultPath
)

// Flags of both commands.
const (
	flagAEPWSTenant    = "tenant"
	flagAEPWSSessionID = "session-id"
	flagAEPWSMode      = "mode"
)

const aepwsHelp = `Reads and publishes agents' events on a relay's aepws surface: JSON over a
WebSocket with the subprotocol aep-0.1.

   sluice aepws tail
   sluice aepws tail --type 'task.*' --target planner --cursor-file cursor
   sluice aepws emit events.ndjson

For the main AEP surface, use "sluice tail" and "sluice emit". "sluice agent"
is another name for "sluice aepws".`

func (a *app) aepwsCommand() *cli.Command {
	return &cli.Command{
		Name:            "aepws",
		Usage:           "follow and publish agents' events over a WebSocket (aep-0.1)",
		Description:     aepwsHelp,
		HideHelpCommand: true,
		OnUsageError:    cmdline.OnUsageError,
		Commands:        []*cli.Command{a.aepwsTailCommand(), a.aepwsEmitCommand()},
		Action:          requireSubcommand("tail or emit"),
	}
}

// agentCommand is aepwsCommand under its other name. It is a hidden copy rather
// than an alias, so that messages carry the name that the user typed.
func (a *app) agentCommand() *cli.Command {
	c := a.aepwsCommand()
	c.Name, c.Hidden = "agent", true
	return c
}

// commandName returns a command's full name without the program's.
func commandName(cmd *cli.Command) string {
	return strings.TrimPrefix(cmd.FullName(), cmd.Root().Name+" ")
}

// aepwsFlags returns the flags that select the relay and the aepws session;
// [app.aepwsPeer] reads them.
func aepwsFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{
			Name: flagURL,
			Usage: "the relay's `URL`: ws, wss, http, https or unix:/path [" + envURL + "]; the default path is " +
				aepwsclient.DefaultPath,
			DefaultText: defaultAEPWSURL,
		},
		&cli.StringFlag{
			Name: flagTokenFile, Usage: "send the first token in `FILE` (- for standard input) instead of " + envAEPWSToken,
			DefaultText: "none",
		},
		&cli.StringFlag{Name: flagAEPWSTenant, Usage: "`TENANT` of the session", DefaultText: "none"},
		&cli.StringFlag{
			Name: flagAEPWSSessionID, Usage: "`ID` of the session; a new connection with the same ID takes it over",
			DefaultText: "the relay's choice",
		},
	}
}

// aepwsPeer reads aepwsFlags and the environment. Any error is a
// cmdline.UsageError.
func (a *app) aepwsPeer(cmd *cli.Command) (aepwsclient.Peer, error) {
	p := aepwsclient.Peer{SessionID: cmd.String(flagAEPWSSessionID), Tenant: cmd.String(flagAEPWSTenant)}
	usage := func(err error) (aepwsclient.Peer, error) { return aepwsclient.Peer{}, cmdline.UsageError{Err: err} }
	if err := notEmpty(cmd, flagAEPWSTenant, flagAEPWSSessionID, flagAEPWSMode); err != nil {
		return usage(err)
	}
	if p.SessionID != "" && !aepws.ValidSessionID(p.SessionID) {
		return usage(fmt.Errorf("--%s must be 1 to 128 visible ASCII characters, got %q", flagAEPWSSessionID, p.SessionID))
	}
	address := cmd.String(flagURL)
	if !cmd.IsSet(flagURL) {
		address = a.variable(envURL)
	}
	token, err := a.tokenFrom(cmd, envAEPWSToken, config.EnvToken, config.EnvTokenFile)
	if err == nil {
		p.Relay, err = aepwsclient.NewRelay(address, token)
	}
	if err != nil {
		return usage(err)
	}
	if cmd.IsSet(flagTokenFile) || a.variable(envAEPWSToken) == "" {
		p.Relay = p.Relay.WithTokenFile(a.tokenFile(cmd))
	}
	return p, nil
}

// notEmpty rejects flags with an empty value, which is most likely an unset
// shell variable.
func notEmpty(cmd *cli.Command, names ...string) error {
	for _, name := range names {
		if cmd.IsSet(name) && cmd.String(name) == "" {
			return fmt.Errorf("--%s is empty", name)
		}
	}
	return nil
}

// aepwsModes are the values of --mode.
var aepwsModes = []aepws.Mode{aepws.BestEffort, aepws.AtLeastOnce, aepws.Replayable}

// aepwsMode returns the mode of the flag, ModeAbsent if it is not set.
func aepwsMode(cmd *cli.Command) (aepws.Mode, error) {
	name := cmd.String(flagAEPWSMode)
	if name == "" {
		return aepws.ModeAbsent, nil
	}
	for _, m := range aepwsModes {
		if m.String() == name {
			return m, nil
		}
	}
	return 0, cmdline.UsageError{Err: fmt.Errorf("--%s: %q is not one of %s, %s, %s", flagAEPWSMode, name, aepwsModes[0], aepwsModes[1], aepwsModes[2])}
}

// withTokenHint prefixes err with what. After a 401 it points to --token-file.
func withTokenHint(cmd *cli.Command, what string, err error) error {
	if r, ok := errors.AsType[*client.Refusal](err); ok && r.Status == 401 {
		return fmt.Errorf("%s: %w; see --%s in %s --help", what, err, flagTokenFile, cmd.FullName())
	}
	return fmt.Errorf("%s: %w", what, err)
}
