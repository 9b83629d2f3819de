//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// runUp runs the relay until a signal. Unlike serve, it ends with its terminal.
func (a *app) runUp(ctx context.Context, cmd *cli.Command, steps upSteps) error {
	cmdline.RunUntilStopped(ctx)
	if err := cmdline.NoArguments(cmd); err != nil {
		return err
	}
	if port := cmd.Int(flagUpPort); port < 0 || port > math.MaxUint16 {
		return cmdline.UsageError{Err: fmt.Errorf("--%s: %d is not between 0 and %d", flagUpPort, port, math.MaxUint16)}
	}
	if _, ok := aep.ParseLevel(cmd.String(flagUpCapture)); cmd.IsSet(flagUpCapture) && !ok {
		return cmdline.UsageError{Err: fmt.Errorf("--%s: %q is not none, metadata, redacted or full", flagUpCapture, cmd.String(flagUpCapture))}
	}
	address, err := upAddress(cmd, steps)
	if err != nil {
		return err
	}
	loginsFile, err := a.LoginsFile()
	if err != nil {
		return err
	}
	dir, err := openUpDir(filepath.Join(filepath.Dir(loginsFile), "up"))
	if err != nil {
		return err
	}
	defer dir.unlock()
	if cmd.IsSet(flagUpPort) {
		dir.state.Port = cmd.Int(flagUpPort)
	}
	if cmd.IsSet(flagUpAddress) {
		dir.state.Address = address
	}
	if err := dir.grant(); err != nil {
		return err
	}
	cfg, err := dir.config(cmd.Bool(flagUpNoPush))
	if err != nil {
		return err
	}
	log, flush := a.relayLogger(cfg)
	defer flush()

	ctx, stop := a.UntilSignal(ctx)
	defer stop()
	if !signal.Ignored(syscall.SIGHUP) { // as it is under nohup
		var restore func()
		ctx, restore = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer restore()
	}
	started, ended := make(chan int, 1), make(chan error, 1)
	go func() {
		defer stop()
		ended <- a.serve(ctx, cfg, log, io.Discard, relayControl{Version: version(), Started: func(addr net.Addr) { started <- addr.(*net.TCPAddr).Port }})
	}()
	select {
	case dir.state.Port = <-started:
		if err = a.welcome(ctx, cmd, steps, dir, loginsFile); err != nil {
			stop()
		}
	case <-ctx.Done():
	}
	if err = errors.Join(err, <-ended); errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf(`port %d is taken, perhaps by "sluice serve": stop that program, or choose another port with --%s`, cfg.Port, flagUpPort)
	}
	return err
}

// upAddress returns the address of --address, or "" for none.
func upAddress(cmd *cli.Command, steps upSteps) (string, error) {
	if !cmd.IsSet(flagUpAddress) || cmd.String(flagUpAddress) == upNoAddress {
		return "", nil
	}
	address, err := steps.phoneAddress(cmd.String(flagUpAddress))
	if err != nil {
		return "", cmdline.UsageError{Err: fmt.Errorf("--%s: %w", flagUpAddress, err)}
	}
	return address, nil
}

// welcome connects the user's commands, agents and browser to the running relay.
func (a *app) welcome(ctx context.Context, cmd *cli.Command, steps upSteps, dir *upDir, loginsFile string) error {
	login := dir.login()
	defaultURL, err := saveUpLogin(loginsFile, login)
	if err != nil {
		return err
	}
	if err := dir.save(); err != nil {
		return err
	}
	fmt.Fprintf(a.Stdout, "The relay is running at %s. Its history and tokens are in %s.\n", login.URL, dir.path)
	if defaultURL != login.URL {
		fmt.Fprintf(a.Stdout, "Commands still use %s. For this relay, pass --url, or run \"sluice login --switch %s\".\n", defaultURL, login.URL)
	}
	a.WarnOfLoginOverrides(cmd)

	if dir.state.Offered, err = steps.offerAdapter(ctx, a.Env, cmd, login, dir.state.Offered); err != nil && ctx.Err() == nil {
		cmdline.Warn(cmd, err.Error())
	}
	if err := dir.save(); err != nil || ctx.Err() != nil {
		return err
	}

	fmt.Fprintf(a.Stdout, "\nThe board is at %s/\n", login.URL)
	var opened bool
	if !cmd.Bool(flagUpNoOpen) {
		opened, err = steps.openBoard(ctx, a.Env, login)
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			cmdline.Warn(cmd, err.Error())
		}
	}
	if !opened {
		fmt.Fprintf(a.Stdout, "Open it in a browser, and sign in with the token in %s.\n", filepath.Join(dir.path, upTokenFile))
	}
	if login.PhoneURL != "" {
		open := "sluice open --qr"
		if defaultURL != login.URL {
			open += " --url " + login.URL
		}
		fmt.Fprintf(a.Stdout, "For a phone, let your proxy pass %s to %s, and run \"%s\".\n", login.PhoneURL, login.URL, open)
	}
	fmt.Fprintln(a.Stdout, "Press Ctrl-C to stop the relay.")
	return nil
}

// saveUpLogin replaces the login of the last run, and no other (R1311). It returns
// the address of the default login.
func saveUpLogin(path string, login client.Login) (defaultURL string, err error) {
	err = client.ChangeLogins(path, func(logins client.Logins) (client.Logins, error) {
		if i := logins.Find(login.URL); i >= 0 && !logins[i].Up {
			return nil, fmt.Errorf(`you have a login to another relay at %s: choose another port with --%s, or run "sluice logout %[1]s"`, login.URL, flagUpPort)
		}
		if i := slices.IndexFunc(logins, func(l client.Login) bool { return l.Up }); i >= 0 {
			logins[i] = login
		} else {
			logins = append(logins, login)
		}
		defaultURL = logins[0].URL
		return logins, nil
	})
	return defaultURL, err
}
