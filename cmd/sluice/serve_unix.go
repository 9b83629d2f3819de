//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"syscall"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/lib/memory"
	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface/service"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// relayControl and runRelay keep package relay out of the builds for other systems.
type relayControl = relay.Control

var runRelay = relay.Run

// runServe reads the configuration and runs the relay until a signal.
func (a *app) runServe(ctx context.Context, cmd *cli.Command) error {
	cmdline.RunUntilStopped(ctx)
	// Catch signals first: an early SIGHUP must not end the process.
	ctx, ctl, release := catchSignals(ctx)
	if !a.Exits {
		defer release()
	}
	if err := cmdline.NoArguments(cmd); err != nil {
		return err
	}
	unit, err := serviceSettings(cmd)
	if err != nil {
		return err
	}
	var doubts []string // one may be the cause of an error
	if unit != nil {
		a = a.within(unit)
		doubts = unit.Warnings
	} else if service.Ignores(a.Variable) && !cmd.IsSet("data") {
		doubts = []string{service.Hint}
	}
	doubts = append(doubts, a.Misspelled(cmd)...)
	starts := !cmd.Bool(flagCheck) && !cmd.Bool(flagPrintConfig)
	sockets := a.inheritedSockets
	containerLimit := memory.ContainerLimit()
	if unit != nil && !starts {
		sockets = serviceSockets
		containerLimit = 0 // the service runs in another cgroup
	}
	cfg, err := a.configure(cmd, sockets, containerLimit)
	doubts = append(doubts, a.unknownVariables(cmd, cfg.Serves)...)
	warnings := append(cmdline.Warnings(cmd), doubts...)
	if err != nil {
		cmdline.Warn(cmd, append(doubts, cfg.Warnings...)...)
		if cmd.Bool(flagCheck) {
			err = withLaterRefusals(err, cfg, unit)
		}
		return a.refuse(cmd, err, unit)
	}
	if !starts {
		cmdline.Warn(cmd, warnings...)
		return a.describe(cmd, cfg, unit)
	}
	if unit != nil {
		applyRuntimeSettings(cfg)
	}
	a.SurviveClosedStdout()
	log, flush := a.relayLogger(cfg)
	defer flush()
	for _, text := range warnings {
		log.Warn(text)
	}
	warn(log, cfg)
	err = a.serve(ctx, cfg, log, a.Stdout, ctl)
	if wrong, ok := errors.AsType[*settings.VariableError](err); ok { // detected only at startup
		return cmdline.UsageError{Err: wrong}
	}
	return err
}

// refuse prints each reason in err on its own line. It returns the last, for the caller
// of the command to print. unit is nil unless the advice to run as root applies.
func (a *app) refuse(cmd *cli.Command, err error, unit *service.Settings) error {
	var last error
	for _, reason := range settings.Reasons(err) {
		if last != nil {
			cmdline.Exit(a.Stderr, cmd.Root().Name, last, cmdline.ExitUsage)
		}
		last = nameFlag(cmd, reason)
		if unit != nil {
			last = service.WithRootHint(last)
		}
	}
	return cmdline.UsageError{Err: last}
}

// describe serves --check and --print-config.
func (a *app) describe(cmd *cli.Command, cfg config.Config, unit *service.Settings) error {
	if cmd.Bool(flagCheck) {
		warnings, err := checkStart(cfg, unit)
		cmdline.Warn(cmd, warnings...)
		if err != nil {
			return a.refuse(cmd, err, nil)
		}
	} else {
		cmdline.Warn(cmd, cfg.AccessDoubts()...)
	}
	text := "The settings and their files are valid.\n"
	for _, note := range []string{cfg.MemoryNote(), cfg.SharedBuffersNote()} {
		if note != "" {
			text += "Note: " + note + ".\n"
		}
	}
	if cmd.Bool(flagPrintConfig) {
		text = cfg.String()
	}
	_, err := fmt.Fprint(a.Stdout, text)
	return err
}

// warn logs settings that are valid but risky.
func warn(log *slog.Logger, cfg config.Config) {
	for _, name := range cfg.ServiceLinks {
		log.Warn(name+" is ignored: Kubernetes set it to the address of a Service with a matching name; "+
			"set it yourself, or set enableServiceLinks: false in the pod", "port", cfg.Port)
	}
	if cfg.KeptOnLoopback() {
		log.Warn(settings.EnvToken + " " + config.ErrKeptOnLoopback.Error())
	}
	if areBuffersTight(cfg) {
		log.Warn(buffersTightWarning, "buffer_bytes", cfg.BufferBytes, "memory_limit_bytes", cfg.MemoryLimitBytes)
	}
	if err := auth.AccessFileWarning(cfg.AccessFile); err != nil {
		log.Warn("the access file is not private", "error", err)
	}
	if err := auth.TokenFileWarning(cfg.TokenFile); err != nil {
		log.Warn("the token file is not private", "error", err)
	}
	if err := auth.TokenFileWarning(cfg.TLS.KeyFile); err != nil {
		log.Warn("the TLS key is not private", "error", err)
	}
}

// configure reads the configuration; flags override the environment.
func (a *app) configure(cmd *cli.Command, listeners func() ([]net.Listener, error), containerLimit int64) (config.Config, error) {
	over := map[string]string{}
	for _, v := range config.Variables() {
		if v.Flag != "" && cmd.IsSet(v.Flag) {
			over[v.Env] = cmd.String(v.Flag)
		}
	}
	// An empty flag normally clears its variable. Here it is more likely an unset
	// shell variable, and would silently open the relay.
	for _, env := range []string{settings.EnvTokenFile, config.EnvAccess} {
		if file, set := over[env]; set && file == "" {
			return config.Config{}, &settings.VariableError{Env: env, Err: errors.New("names no file")}
		}
	}
	sockets, err := listeners()
	if err != nil {
		return config.Config{}, err
	}
	lookup := func(name string) (string, bool) {
		if value, ok := over[name]; ok {
			return value, true
		}
		return a.Lookup(name)
	}
	cfg, err := readConfig(config.WithContainerLimit(lookup, containerLimit), sockets)
	for _, name := range cfg.ServiceLinks {
		if over[name] != "" { // Kubernetes sets no flags
			err = settings.Join(err, &settings.VariableError{Env: name, Err: settings.ErrNotNumber})
		}
	}
	return cfg, err
}

// readConfig also reads the files of secrets, so that a bad one prevents startup (R11).
func readConfig(lookup func(string) (string, bool), sockets []net.Listener) (config.Config, error) {
	cfg, err := config.FromEnv(lookup, sockets...)
	return cfg, settings.Join(err, cfg.CheckAccess(), cfg.CheckCertificate())
}

// nameFlag adds the flag's name to a variable's error if the value came from
// that flag.
func nameFlag(cmd *cli.Command, err error) error {
	wrong, ok := errors.AsType[*settings.VariableError](err)
	if !ok {
		return err
	}
	for _, v := range config.Variables() {
		if v.Env == wrong.Env && v.Flag != "" && cmd.IsSet(v.Flag) {
			return &settings.VariableError{Env: v.Env + " (--" + v.Flag + ")", Err: wrong.Err}
		}
	}
	return err
}

// catchSignals handles the relay's signals:
//
//   - The first SIGTERM or SIGINT ends the returned context (R460).
//   - The second closes Hurry; further ones change nothing.
//   - SIGHUP sends to Reload. Signals that arrive while a reload is
//     pending share that reload.
//
// Until release is called, none of these signals ends the process.
func catchSignals(parent context.Context) (ctx context.Context, ctl relay.Control, release func()) {
	ctx, cancel := context.WithCancel(parent)
	// Each kind has its own buffered channel, so that a flood of one cannot
	// displace the other.
	end := make(chan os.Signal, 2)
	hangup := make(chan os.Signal, 1)
	signal.Notify(end, syscall.SIGTERM, syscall.SIGINT)
	signal.Notify(hangup, syscall.SIGHUP)

	reload := make(chan struct{}, 1)
	hurry := make(chan struct{})
	released := make(chan struct{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ends := 0; ; {
			select {
			case <-end:
				ends++
				switch ends {
				case 1:
					cancel()
				case 2:
					close(hurry)
				}
			case <-hangup:
				select {
				case reload <- struct{}{}:
				default:
				}
			case <-released:
				return
			}
		}
	}()
	return ctx, relay.Control{Version: version(), Reload: reload, Hurry: hurry}, func() {
		signal.Stop(end)
		signal.Stop(hangup)
		close(released)
		<-done
		cancel()
	}
}
