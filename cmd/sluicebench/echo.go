package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/signal"
	"syscall"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/echo"
)

const (
	flagListen = "listen"
	flagLimit  = "limit"
)

// defaultListen has the port that conformance suites conventionally use.
const defaultListen = "127.0.0.1:9001"

const echoHelp = `Accepts a WebSocket on any path and echoes each text or binary message as one
frame. It uses the relay's code for the handshake, framing and closing, so you can
test that code with a conformance suite:

   sluicebench echo --listen 127.0.0.1:9001
   wstest -m fuzzingclient -s fuzzingclient.json

Port 0 picks a free port, which is printed on standard output. On SIGTERM or
SIGINT the server closes its sockets with code 1001 and exits within 5 s.`

func (a *app) echoCommand() *cli.Command {
	return &cli.Command{
		Name:        "echo",
		Usage:       "serve WebSocket echo through the relay's own code",
		Description: echoHelp,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: flagListen, Value: defaultListen, Usage: "`ADDR` to listen on, host:port or unix:path"},
			&cmdline.SizeFlag{
				Name: flagLimit, Value: echo.DefaultLimitBytes,
				Usage: fmt.Sprintf("maximum message size in `BYTES`, counting all fragments; at most %d", echo.MaxLimitBytes),
			},
		},
		Action: a.runEcho,
	}
}

// runEcho serves until a signal.
func (a *app) runEcho(ctx context.Context, cmd *cli.Command) error {
	if err := cmdline.NoArguments(cmd); err != nil {
		return err
	}
	ctx, release := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
	defer release()
	limit := int64(cmd.Int(flagLimit))
	if limit == 0 { // would mean the default
		return cmdline.UsageError{Err: fmt.Errorf("%w: 0", echo.ErrLimit)}
	}
	log := slog.New(slog.NewTextHandler(a.stderr, nil))
	s, err := echo.New(echo.Config{Addr: cmd.String(flagListen), LimitBytes: limit, Log: log})
	switch {
	case errors.Is(err, echo.ErrLimit), errors.Is(err, netloop.ErrAddress):
		return cmdline.UsageError{Err: err}
	case err != nil:
		return err
	}
	s.Start()
	signal.Ignore(syscall.SIGPIPE) // a server outlives the reader of its output
	fmt.Fprintf(a.stdout, "sluicebench echo listening on %s\n", s.Addr())
	select {
	case <-ctx.Done():
	case <-s.Failed():
		return errors.Join(errors.New("the server stopped unexpectedly"), s.Err())
	}
	release() // from here on a second signal ends the process
	return s.Shutdown(context.WithoutCancel(ctx))
}
