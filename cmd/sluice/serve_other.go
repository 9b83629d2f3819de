//go:build !linux

package main

import (
	"context"
	"errors"
	"io"
	"log/slog"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/relay/config"
)

var errNeedsLinux = errors.New("the relay needs Linux: run it on a Linux host, in a container or in WSL; all other commands work here")

// relayControl stands in for relay.Control, whose package builds only on Linux.
type relayControl struct{}

func runRelay(context.Context, config.Config, *slog.Logger, io.Writer, relayControl) error {
	return errNeedsLinux
}

func (a *app) runServe(context.Context, *cli.Command) error { return errNeedsLinux }
