package relay

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

const (
	// adminRetry is the pause between two attempts to start the admin listener.
	adminRetry = time.Second
	// adminStartTime is how long the relay's start waits for the lookup of a name.
	adminStartTime = time.Second
	// adminWarnInterval spaces the warnings while there is no admin listener.
	adminWarnInterval = 10 * time.Minute
)

// startAdmin starts the admin listener. If that fails, the relay serves without
// one, and may keep trying until ctx ends.
func (r *Relay) startAdmin(ctx context.Context) {
	if r.cfg.Admin == "" {
		return
	}
	cfg := admin.Config{
		Addr: r.cfg.Admin, Source: r.monitor, Log: r.log, Version: r.host.Version,
		Auth: r.host.Auth, OtherSecrets: r.cfg.AnyToken, Boot: r.bootSource(),
	}
	r.endRetries = retryAdmin(ctx, r.log.With("addr", cfg.Addr), func(ctx context.Context) error {
		srv, err := admin.Start(ctx, cfg)
		if err != nil {
			return err
		}
		r.admin = srv
		r.heartbeatStart()
		r.log.Info("admin listener", "addr", srv.Addr())
		return nil
	})
}

// stopAdminRetries returns once r.admin no longer changes.
func (r *Relay) stopAdminRetries() {
	if r.endRetries != nil {
		r.endRetries()
	}
}

// retryAdmin calls start until it succeeds, unless the first call fails in a way that waiting
// cannot mend. Only that call is synchronous, so that a slow lookup delays no reload.
// stop cancels the attempts and waits for them. It may be called repeatedly.
func retryAdmin(ctx context.Context, log *slog.Logger, start func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	lines := limit.Log{Count: 1, Interval: adminWarnInterval}
	shouldRetry := func(err error, isFirst bool) bool {
		if err == nil || ctx.Err() != nil {
			return false
		}
		retrying := !isFirst || addressMayCome(err)
		if _, due := lines.Allow(time.Now()); due {
			log.Warn("no admin listener", "error", err, "retrying", retrying)
		}
		return retrying
	}

	first, cancelFirst := context.WithTimeout(ctx, adminStartTime)
	defer cancelFirst()
	if !shouldRetry(start(first), true) {
		return cancel
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(adminRetry):
			}
			if !shouldRetry(start(ctx), false) {
				return
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// addressMayCome reports whether listening may succeed later. In a rolling update
// the old relay holds the port, and a VPN's address or name may come after the start.
func addressMayCome(err error) bool {
	_, lookupFailed := errors.AsType[*net.DNSError](err)
	return lookupFailed || errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, syscall.EADDRNOTAVAIL)
}

// bootSource returns the function that gives the boot ID, or nil if no surface
// has one. The ID changes when a history is loaded (R804).
func (r *Relay) bootSource() func() string {
	for _, s := range r.surfaces {
		if source, ok := s.Surface.(interface{ Boot() string }); ok {
			return source.Boot
		}
	}
	return nil
}
