//go:build !unix

package main

import (
	"context"
	"errors"
	"io"
	"log/slog"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface/service"
)

var errNeedsUnix = errors.New("the relay needs Linux or macOS: run it in WSL, in a container or on another host; all other commands work here")

// relayControl stands in for relay.Control, whose package builds only on Unix.
type relayControl struct{}

func runRelay(context.Context, config.Config, *slog.Logger, io.Writer, relayControl) error {
	return errNeedsUnix
}

func (a *app) runServe(context.Context, *cli.Command) error { return errNeedsUnix }

func (a *app) checkService(*cli.Command, *service.Settings) ([]string, error) {
	return nil, errNeedsUnix
}

func (a *app) runUp(context.Context, *cli.Command, upSteps) error { return errNeedsUnix }
