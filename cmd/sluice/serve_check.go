//go:build unix

package main

import (
	"fmt"
	"net"
	"os"
	"runtime/debug"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/lib/watch"
	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface/service"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// serviceSockets stands in for the listeners that systemd would pass.
func serviceSockets() (listeners []net.Listener, err error) {
	sockets, err := service.Sockets()
	for _, s := range sockets {
		if s.TLS {
			listeners = append(listeners, config.NamedTLS{Listener: s})
		} else {
			listeners = append(listeners, s)
		}
	}
	return listeners, err
}

// inheritedSockets returns the listeners that this process was passed.
func (a *app) inheritedSockets() ([]net.Listener, error) {
	sockets, err := netloop.InheritedListeners(a.Variable)
	for i, name := range netloop.InheritedNames(a.Variable, len(sockets)) {
		if name == config.KindTLS {
			sockets[i] = config.NamedTLS{Listener: sockets[i]}
		}
	}
	return sockets, err
}

// applyRuntimeSettings does what the Go runtime does with its own environment.
func applyRuntimeSettings(cfg config.Config) {
	debug.SetGCPercent(cfg.GCPercent)
	debug.SetMemoryLimit(cfg.MemoryLimitBytes)
}

// checkService is "serve --service --check" for another command.
func (a *app) checkService(root *cli.Command, unit *service.Settings) (warnings []string, err error) {
	a = a.within(unit)
	warnings = slices.Concat(unit.Warnings, a.Misspelled(root.Command("serve")))
	sockets, err := serviceSockets()
	if err != nil {
		return warnings, err
	}
	cfg, err := readConfig(a.Lookup, sockets)
	if err != nil {
		return append(warnings, cfg.Warnings...), service.WithRootHint(withLaterRefusals(err, cfg, unit))
	}
	more, err := checkStart(cfg, unit)
	return append(warnings, more...), err
}

// withLaterRefusals adds to the error of readConfig what else would stop the relay, so
// that one run names it all (R1511).
func withLaterRefusals(err error, cfg config.Config, unit *service.Settings) error {
	if cfg.Modules == nil { // no setting was read
		return err
	}
	_, later := checkStart(cfg, unit) // its warnings assume valid settings
	return settings.Join(err, later)
}

// checkStart returns what else would stop a relay with a valid configuration, or cut
// it off from other hosts, and changes nothing (R1511). unit is nil unless that relay
// is the service.
func checkStart(cfg config.Config, unit *service.Settings) (warnings []string, err error) {
	warnings = slices.Concat(cfg.Warnings, cfg.AccessDoubts(), cfg.CertificateDoubts())
	if areBuffersTight(cfg) {
		warnings = append(warnings, buffersTightWarning)
	}
	var more []string
	if unit == nil {
		more, err = checkData(cfg, func(files []string) error { return relay.CheckDataAccess(cfg.Data, files) })
	} else {
		more, err = checkAsService(cfg, unit)
	}
	return append(warnings, more...), settings.Join(cfg.CheckReach(), relay.CheckFiles(cfg), err)
}

const buffersTightWarning = "the replay buffers and the live window alone would fill the memory limit, " +
	"and the garbage collector would run constantly: lower AEP_BUFFER_BYTES, or raise GOMEMLIMIT"

// areBuffersTight is for a relay with one fleet. With an access file, Config.FleetsTight applies.
func areBuffersTight(cfg config.Config) bool { return cfg.AccessFile == "" && cfg.MemoryTight() }

// checkData calls check for the files in the data directory. Its error is only a
// warning if the relay would start all the same.
func checkData(cfg config.Config, check func(files []string) error) (warnings []string, _ error) {
	needed, wanted := relay.DataFiles(cfg)
	if len(needed) > 0 {
		if err := check(needed); err != nil {
			return nil, &settings.VariableError{Env: settings.EnvData, Err: err}
		}
	}
	if len(wanted) > 0 {
		if err := check(wanted); err != nil {
			warnings = append(warnings, "the data directory is not usable, so nothing can be stored: "+err.Error())
		}
	}
	return warnings, nil
}

// checkAsService checks what depends on the unit: its sockets, sandbox and user.
func checkAsService(cfg config.Config, unit *service.Settings) (warnings []string, err error) {
	const firstOpenPort = 1024
	if t := cfg.TLS; t.Enabled() && len(t.Sockets) == 0 && t.Port > 0 && t.Port < firstOpenPort && !unit.Privileged() {
		warnings = append(warnings, fmt.Sprintf("the relay cannot open port %d itself, and sluice-tls.socket is not enabled", t.Port))
	}
	refused := thisNetwork(unit.Privileged()).checkListeners(cfg)
	name, id, unknown := unit.User()
	asUser := func(check func() error) (err error) {
		if unknown == nil && id.User == os.Geteuid() {
			return check()
		}
		if unknown == nil && platform.AsUser(id, func() { err = check() }) != nil {
			unknown = fmt.Errorf("only root can act as the user %s", name)
		}
		if err != nil {
			return fmt.Errorf("as the service's user %s: %w", name, err)
		}
		return nil
	}
	for _, env := range unit.Files {
		file := cfg.Value(env)
		if file == "" { // a flag has cleared it
			continue
		}
		err := unit.Visible(file)
		if err == nil {
			err = asUser(func() error { return checkReadable(env, file) })
		}
		if err != nil {
			refused = settings.Join(refused, &settings.VariableError{Env: env, Err: err})
		}
	}
	more, err := checkData(cfg, func(files []string) error {
		if err := unit.Writable(cfg.Data); err != nil {
			return err
		}
		if state := unit.StateDir(cfg.Data); state != "" {
			if info, err := os.Stat(state); err != nil || platform.Owner(info) != id.User {
				return nil // systemd mends that
			}
		}
		return asUser(func() error { return relay.CheckDataAccess(cfg.Data, files) })
	})
	if unknown != nil {
		more = append(more, "the service's access to its files is not checked: "+unknown.Error())
	}
	return append(warnings, more...), settings.Join(refused, err)
}

// checkReadable reads the file of a setting, and the key files that an access file names.
func checkReadable(env, file string) error {
	if _, err := watch.Read(file); err != nil {
		return fmt.Errorf("%q: %w", file, err)
	}
	if env != config.EnvAccess {
		return nil
	}
	_, err := auth.ReadAccessFile(file)
	return err
}
