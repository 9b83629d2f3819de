package main

import (
	"io"
	"log/slog"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

// relayLogger returns the relay's logger and a function to call before the exit.
func (a *app) relayLogger(cfg config.Config) (log *slog.Logger, flush func()) {
	direct := newLogger(a.Stderr, cfg)
	if !a.Exits {
		return direct, func() {} // a queued write must not outlive app.main
	}
	w := cmdline.NewLogWriter(a.Stderr, func(lines int) {
		direct.Warn("log lines were dropped because stderr was not being read", "lines", lines)
	})
	log = newLogger(w, cfg)
	slog.SetDefault(log) // for the warning about a proxy variable
	return log, w.Flush
}

// newLogger returns the log handler that the configuration asks for.
func newLogger(w io.Writer, cfg config.Config) *slog.Logger {
	options := &slog.HandlerOptions{Level: cfg.LogLevel}
	if cfg.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}
