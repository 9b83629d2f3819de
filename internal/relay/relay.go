package relay

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/admin/monitor"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/watch"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

const (
	// windowEntries and Config.WindowBytes bound the live window. Ingest may run ahead
	// of a loop by at most half of it. The rest is for members that catch up.
	windowEntries = 1 << 16

	// jobWorkers exceeds a store's readers, so that slow reads cannot occupy every
	// worker. jobWaiting bounds the job queue.
	jobWorkers = 8
	jobWaiting = 4096
)

// Relay is one running relay. Its methods may be called by any goroutine.
type Relay struct {
	// Immutable after construction.
	cfg      config.Config
	log      *slog.Logger
	host     surface.Host
	server   *netloop.Server
	files    *watch.Watcher // of secrets; add to it before Start
	layers   listenerLayers
	budget   *share.Budget
	surfaces []*opened // those that are served
	routes   routeTable
	monitor  *monitor.Monitor
	memory   *memoryWatch
	// beating starts the heartbeat on its first call, and returns when that was.
	heartbeatStart func() time.Time
	// noData reports that the data directory was unusable at the start.
	noData bool
	// closeRate is the constant, unless a test lowers it before Start.
	closeRate int

	// Set by Run, before it shuts down. Read admin only after stopAdminRetries.
	admin      *admin.Server
	endRetries func() // ends the attempts to set admin

	// Each has its own lock.
	erasures    erasures
	withholding *auth.Withholding

	// Atomic.
	draining    atomic.Bool
	closing     atomic.Bool // the shutdown delay is over
	dropping    atomic.Bool // the drain time is nearly over
	listening   atomic.Bool
	unusedFiles atomic.Pointer[[]string]

	failure   chan error // the first one that a surface reports
	hurry     chan struct{}
	hurryOnce sync.Once

	// served is closed when the server stops, after serveErr is set.
	served   chan struct{}
	serveErr error

	acmeEnded chan struct{} // nil unless ACME has been started

	stop    sync.Once
	stopErr error
}

// New creates a relay, restores its surfaces and binds its addresses, which
// resolves port 0. Call Start to serve. version is the build version.
func New(cfg config.Config, log *slog.Logger, version string) (*Relay, error) {
	r, err := build(cfg, log, version)
	if err != nil {
		return nil, err
	}
	if err := r.listen(context.Background()); err != nil {
		return nil, err
	}
	return r, nil
}

// build creates the loops and opens the surfaces.
func build(cfg config.Config, log *slog.Logger, version string) (r *Relay, err error) {
	r = &Relay{
		cfg: cfg, log: log, budget: newInputBudget(cfg.Memory, surface.InputBytes), closeRate: closeRate,
		served: make(chan struct{}), hurry: make(chan struct{}), failure: make(chan error, 1),
	}
	r.files = &watch.Watcher{Log: log, Reloaded: r.afterReload}
	r.heartbeatStart = sync.OnceValue(r.startHeartbeat)
	for _, warning := range cfg.Warnings {
		log.Warn(warning)
	}
	if err := r.makeHost(version); err != nil {
		return nil, err
	}
	if err := r.makeLoops(); err != nil {
		return nil, err
	}
	sources, err := r.openSurfaces()
	if err != nil {
		return nil, r.abandon(err)
	}
	r.findUnusedFiles()
	r.makeRoutes()
	r.memory = newMemoryWatch(r)
	r.monitor = monitor.New(monitor.Config{
		Host: &r.host, Relay: r, Server: r.server, Input: r.budget, InputLimit: r.budget.LimitBytes(), MemoryUse: r.memory.status,
		Responses: r.routes.responses, Sources: sources, Files: r.files, Listeners: r.layers.stats, Drain: r.drainStatus,
		Storage: r.storage,
	})
	r.memory.start()
	return r, nil
}

// makeHost prepares what the surfaces share, except the loops.
func (r *Relay) makeHost(version string) error {
	c := &r.cfg
	guard, err := auth.NewGuard(c.Origins, c.AnyOrigin, c.HostCheck())
	if err != nil {
		return err
	}
	roots, err := client.LoadRoots(c.TLS.CAFile)
	if err != nil {
		return &settings.VariableError{Env: config.EnvCAFile, Err: err}
	}
	access, err := newAccessLoader(r.cfg, r.log, r.files, roots)
	if err != nil {
		return err
	}
	r.withholding = access.auth.StartWithholding()
	events := stream.NewLog(windowEntries, c.WindowBytes())
	r.host = surface.Host{
		Log: r.log, Version: version, Started: time.Now(), Cores: cores,
		Events:            events,
		Buffers:           session.New(session.Config{EventsPerSession: c.BufferEvents, Sessions: c.MaxSessions, Bytes: c.BufferBytes, Gradual: true}, events),
		WantedBufferBytes: c.WantedBufferBytes, OwnBufferBytes: c.OwnBufferBytes, Memory: c.Memory, GCPercent: c.PacedGCPercent(),
		Auth: access.auth, Guard: guard, Roots: roots,
		HasToken: c.HasToken(), Loopback: c.Loopback(), Named: c.Named,
		DataDir: c.Data, CheckData: r.checkData, StoreOpened: raiseMaxProcs,
		EraseFleet: r.eraseFleet, FinishErasures: r.erasures.finish,
		Ready: r.Ready, Stopped: r.served, Fail: r.fail,
	}
	return nil
}

// fail implements surface.Host.Fail.
func (r *Relay) fail(err error) {
	select {
	case r.failure <- err:
	default:
	}
}

// listen restores the surfaces and then binds the addresses (R804). Until then,
// connections to an inherited socket wait in the kernel. After an error the
// relay is closed.
func (r *Relay) listen(ctx context.Context) error {
	for _, s := range r.surfaces {
		if s.Restore == nil {
			continue
		}
		if err := s.Restore(ctx); err != nil {
			return r.abandon(err)
		}
	}
	r.startWithholding()
	if err := r.server.Listen(); err != nil {
		return r.abandon(r.explainListen(err))
	}
	r.listening.Store(true)
	return nil
}

// abandon closes a relay that could not start.
func (r *Relay) abandon(cause error) error {
	close(r.served)
	return errors.Join(cause, r.release())
}

// Start begins serving in the background.
func (r *Relay) Start() (err error) {
	for _, s := range r.surfaces { // first: connections may be waiting already
		if s.Start != nil {
			err = errors.Join(err, s.Start())
		}
	}
	if r.cfg.Admin != "" { // only the admin listener reads the hour
		r.monitor.StartSampling()
	}
	go func() {
		r.serveErr = r.server.Serve()
		close(r.served)
	}()
	go r.reclaim()
	go r.watchCapacity()
	go r.watchErasures()
	go r.watchUnusedFiles()
	if r.layers.acme != nil {
		r.acmeEnded = make(chan struct{})
		go r.untilStopped(func(ctx context.Context) {
			defer close(r.acmeEnded)
			r.layers.acme.Run(ctx)
		})
	}
	if r.files.Watching() {
		go r.watchFiles()
	}
	if r.cfg.AccessFile != "" {
		go r.watchAccess()
	}
	return err
}

// untilStopped starts run, and ends its context when the relay has stopped.
func (r *Relay) untilStopped(run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	go run(ctx)
	<-r.served
	cancel()
}

// Monitor returns the source of the relay's numbers.
func (r *Relay) Monitor() *monitor.Monitor { return r.monitor }

// Listening reports whether the relay has bound its addresses.
func (r *Relay) Listening() bool { return r.listening.Load() }

// Draining reports whether a shutdown has begun.
func (r *Relay) Draining() bool { return r.draining.Load() }

// Addr returns the plain listener's first address as host:port, :port when every
// interface is bound, or unix:path.
func (r *Relay) Addr() string { return addrText(r.server.GroupAddrs(plainGroup)[0]) }

// TLSAddr is like Addr for the TLS listener, or "" if there is none.
func (r *Relay) TLSAddr() string {
	if r.layers.tls == nil {
		return ""
	}
	return addrText(r.server.GroupAddrs(tlsGroup)[0])
}

func addrText(bound net.Addr) string {
	addr, ok := bound.(*net.TCPAddr)
	if !ok {
		return "unix:" + bound.String()
	}
	if addr.IP.IsUnspecified() {
		return ":" + strconv.Itoa(addr.Port)
	}
	return addr.String()
}

// Failed is closed when the relay has stopped, by Shutdown or because a loop
// died. Err then returns the cause.
func (r *Relay) Failed() <-chan struct{} { return r.served }

// Err returns why serving ended, nil after an orderly Shutdown. It is valid once
// Failed is closed.
func (r *Relay) Err() error { return r.serveErr }
