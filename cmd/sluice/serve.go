package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/cmdline"
	"github.com/sluice-relay/sluice/internal/config"
)

// flagPrintConfig is the only flag of serve without a variable.
const flagPrintConfig = "print-config"

var errNoTokenFile = errors.New("names no file")

// serveHelp teaches the first minute: publish, watch, resume.
const serveHelp = `Publish an event, and watch what is published:

   curl -N http://127.0.0.1:8787/stream

   curl http://127.0.0.1:8787/events \
     -H 'AEP-Version: 0.1' -H 'Content-Type: application/json' \
     -d '` + exampleEvent + `'

Watch one session only, from its first event that is still held:

   curl -NG http://127.0.0.1:8787/stream \
     --data-urlencode 'filter={"session":"demo"}' \
     --data-urlencode 'from=[{"session":"demo"}]'

Many events in one request, one JSON text a line:

   curl http://127.0.0.1:8787/events -H 'AEP-Version: 0.1' \
     -H 'Content-Type: application/x-ndjson' --data-binary @events.ndjson

With a token (commands to agents need one), and bound to every interface:

   AEP_TOKEN=secret sluice serve
   curl -N -H 'Authorization: Bearer secret' http://relay.example:8787/stream

Behind a proxy on the same host, bind loopback only:

   AEP_TOKEN=secret AEP_HOST=127.0.0.1 sluice serve

Sockets passed by systemd (socket activation) replace --host and --port.

Each flag has a variable, named in brackets; the flag wins. A profile gives
what neither sets; GOGC and GOMEMLIMIT are variables only. Tokens come from
AEP_TOKEN and the token file, never from the command line; all are valid.
SYNC_ADMIN_TOKEN, FIREHOSE_PUBLISH_TOKEN, FIREHOSE_ADMIN_TOKEN and AEPWS_TOKEN
are those of the other surfaces, each for routes of its own.
SIGHUP reads the token file again and disconnects clients whose token is gone.

On SIGTERM or SIGINT /readyz fails, and the relay keeps serving for
--shutdown-delay. Then it sends what is queued, ends the streams over the window
of --drain, and exits within 5 s. A second signal skips the delay and the window.`

// exampleEvent is a valid event (R101 to R107), as the README shows it too.
const exampleEvent = `{"aep":"0.1","id":"demo-0","type":"run.started",` +
	`"time":"2026-01-01T00:00:00Z","source":"urn:demo:shell","agent":"demo","session":"demo","seq":0}`

func (a *app) serveCommand() *cli.Command {
	return &cli.Command{
		Name:            "serve",
		Usage:           "run the relay",
		Description:     serveHelp,
		HideHelpCommand: true,
		OnUsageError:    cmdline.OnUsageError,
		Flags:           serveFlags(),
		Action:          a.runServe,
	}
}

// serveFlags returns --print-config and a flag for each variable that is not a
// secret.
func serveFlags() []cli.Flag {
	var flags []cli.Flag
	for _, v := range config.Variables() {
		if v.Flag == "" {
			continue
		}
		flags = append(flags, &cli.StringFlag{
			Name:        v.Flag,
			Usage:       v.Usage + " [" + v.Env + "]",
			DefaultText: v.Default,
		})
	}
	return append(
		flags,
		&cli.BoolFlag{Name: flagPrintConfig, Usage: "print the resulting configuration, secrets masked, and exit"},
	)
}

// runServe reads the configuration and runs the relay until a signal.
func (a *app) runServe(ctx context.Context, cmd *cli.Command) error {
	// Do this first: an early SIGHUP must not end the process.
	ctx, ctl, release := catchSignals(ctx)
	if !a.exits {
		defer release()
	}
	if err := cmdline.NoArguments(cmd); err != nil {
		return err
	}
	cfg, err := a.configure(cmd)
	if err != nil {
		return cmdline.UsageError{Err: err}
	}
	if cmd.Bool(flagPrintConfig) {
		_, err := fmt.Fprint(a.stdout, cfg)
		return err
	}
	a.surviveClosedStdout()
	log, flush := a.relayLogger(cfg)
	defer flush()
	warn(log, cfg)
	err = a.serve(ctx, cfg, log, a.stdout, ctl)
	if wrong, ok := errors.AsType[*config.VariableError](err); ok { // detected only at startup
		return cmdline.UsageError{Err: wrong}
	}
	return err
}

// warn logs settings that are valid but risky.
func warn(log *slog.Logger, cfg config.Config) {
	for _, name := range cfg.ServiceLinks {
		log.Warn(name+" is ignored: Kubernetes set it to the address of a Service with a matching name; "+
			"set it yourself, or set enableServiceLinks: false in the pod", "port", cfg.Port)
	}
	if cfg.Exposed() {
		log.Warn("no token is set and the bind address is not loopback: anyone who reaches it may read and publish; "+
			"set AEP_TOKEN, or bind loopback", "listen", strings.Join(cfg.ListenAddrs(), " "))
	}
	if cfg.MemoryTight() {
		log.Warn("the replay buffers and the live window alone would fill the memory limit, and the collector would run "+
			"without a pause: lower AEP_BUFFER_BYTES, or raise GOMEMLIMIT",
			"buffer_bytes", cfg.BufferBytes, "memory_limit_bytes", cfg.MemoryLimitBytes)
	}
	if cfg.TokenFile == "" {
		return
	}
	if err := auth.TokenFileWarning(cfg.TokenFile); err != nil {
		log.Warn("the token file is not private", "error", err)
	}
}

// configure reads the configuration; flags override the environment. It also
// reads the token file, so that a bad one prevents startup (R11).
func (a *app) configure(cmd *cli.Command) (config.Config, error) {
	over := map[string]string{}
	flagOf := map[string]string{}
	for _, v := range config.Variables() {
		if v.Flag != "" && cmd.IsSet(v.Flag) {
			over[v.Env] = cmd.String(v.Flag)
			flagOf[v.Env] = "--" + v.Flag
		}
	}
	// An empty flag normally clears its variable. Here it is more likely an unset
	// shell variable, and would silently open the relay.
	if file, set := over[config.EnvTokenFile]; set && file == "" {
		return config.Config{}, nameFlag(&config.VariableError{Env: config.EnvTokenFile, Err: errNoTokenFile}, flagOf)
	}
	sockets, err := netloop.InheritedListeners(a.variable)
	if err != nil {
		return config.Config{}, err
	}
	cfg, err := config.FromEnv(func(name string) (string, bool) {
		if value, ok := over[name]; ok {
			return value, true
		}
		return a.lookup(name)
	}, sockets...)
	if err == nil {
		_, err = cfg.Tokens()
	}
	for _, name := range cfg.ServiceLinks {
		if flagOf[name] != "" { // Kubernetes sets no flags
			err = &config.VariableError{Env: name, Err: config.ErrNotNumber}
		}
	}
	return cfg, nameFlag(err, flagOf)
}

// nameFlag adds the flag's name to a variable's error if the value came from
// that flag.
func nameFlag(err error, flagOf map[string]string) error {
	wrong, ok := errors.AsType[*config.VariableError](err)
	if !ok || flagOf[wrong.Env] == "" {
		return err
	}
	return &config.VariableError{Env: wrong.Env + " (" + flagOf[wrong.Env] + ")", Err: wrong.Err}
}
