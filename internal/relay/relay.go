package relay

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/admin/lasthour"
	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/sync/syncserver"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

const (
	// windowEntries and windowBytes bound the live window. Half of it is how
	// far ingest may run ahead of a loop, the rest is for members that catch
	// up.
	windowEntries = 1 << 16
	windowBytes   = 64 << 20

	// heldBytes bounds bodies and unfinished messages of all connections (R46).
	heldBytes = 512 << 20

	// jobWorkers exceeds a store's readers, so that slow reads cannot occupy every
	// worker. jobWaiting bounds the job queue.
	jobWorkers = 8
	jobWaiting = 4096
)

// Relay is one running relay: the composition of loops, log, buffers and
// surfaces. Its methods may be called by any goroutine.
type Relay struct {
	// Immutable after construction.
	cfg     config.Config
	log     *slog.Logger
	version string
	server  *netloop.Server
	workers []*serve.Worker
	jobs    *loop.Jobs
	routes  routeSets
	surface *aepserver.Surface
	// sync and syncStore are nil when the surface is off.
	sync      *syncserver.Surface
	syncStore *syncstore.Store
	firehose  *firehoseParts // nil when the surface is off
	aepws     *aepwsParts    // nil when the surface is off
	auth      *auth.Auth
	access    *accessLoader
	events    *stream.Log
	buffers   *session.Buffers
	budget    *serve.Budget
	rate      *limit.Rate
	gate      serve.Gate
	started   time.Time
	// beating starts the heartbeat on its first call, and returns when that was.
	beating func() time.Time
	// noData reports that the default data directory was unusable at the start.
	noData bool

	// Set by Run, before it shuts down.
	admin *admin.Server

	// Atomic.
	draining  atomic.Bool
	listening atomic.Bool
	history   atomic.Pointer[historyParts] // nil without a log, and until it is open

	hour   lasthour.Recorder
	tables tableState

	hurry     chan struct{}
	hurryOnce sync.Once

	// served is closed when the server stops, after serveErr is set.
	served   chan struct{}
	serveErr error

	stop    sync.Once
	stopErr error
}

// New creates a relay, reads its history back and binds its addresses, which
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

// build creates the surfaces, their stores and the loops.
func build(cfg config.Config, log *slog.Logger, version string) (*Relay, error) {
	r := &Relay{
		cfg: cfg, log: log, version: version, served: make(chan struct{}), hurry: make(chan struct{}),
		events: stream.NewLog(windowEntries, windowBytes),
		budget: serve.NewBudget(heldBytes), started: time.Now(),
	}
	r.beating = sync.OnceValue(r.startBeat)
	r.buffers = session.New(session.Config{
		EventsPerSession: cfg.BufferEvents,
		Sessions:         cfg.MaxSessions,
		Bytes:            cfg.BufferBytes,
		Gradual:          true,
	}, r.events)
	proxies, err := limit.NewProxies(cfg.TrustedProxies)
	if err != nil {
		return nil, err
	}
	r.rate = limit.NewRate(cfg.IngestRate, cfg.IngestBurst, r.started)
	r.gate = newGate(proxies, limit.NewAddresses(cfg.MaxConnsPerIP))

	guard, err := newGuard(cfg)
	if err != nil {
		return nil, err
	}
	if r.access, err = newAccessLoader(cfg, log); err != nil {
		return nil, err
	}
	r.auth, r.access.note = r.access.auth, r.note
	r.surface = aepserver.New(aepserver.Config{
		Auth:           r.auth,
		Guard:          guard,
		Log:            log,
		Events:         r.events,
		Buffers:        r.buffers,
		Rate:           r.rate,
		BufferEvents:   cfg.BufferEvents,
		MaxBodyBytes:   cfg.MaxBodyBytes,
		MaxBatchEvents: cfg.MaxBatchEvents,
		MaxFrom:        cfg.MaxFrom,
		Boot:           bootID(),
		Started:        r.started,
	})

	if err := r.openStores(); err != nil {
		return nil, errors.Join(err, r.closeSync(), r.closeFirehose(), r.closeAEPWS())
	}
	if err := r.makeLoops(); err != nil {
		return nil, errors.Join(err, r.closeSync(), r.closeFirehose(), r.closeAEPWS())
	}
	return r, nil
}

// listen reads the history back and then binds the addresses (R804). Until then,
// connections to an inherited socket wait in the kernel. After an error the
// relay is closed.
func (r *Relay) listen(ctx context.Context) error {
	err := r.restore(ctx)
	if err == nil {
		err = r.server.Listen()
	}
	if err != nil {
		close(r.served)
		return errors.Join(err, r.release())
	}
	r.listening.Store(true)
	return nil
}

// makeLoops makes the loops and their workers.
func (r *Relay) makeLoops() (err error) {
	addrs := r.cfg.ListenAddrs()
	if len(r.cfg.Sockets) > 0 {
		r.log.Info("socket activation: AEP_HOST and AEP_PORT are not used")
		addrs = nil
	}
	r.server, err = netloop.New(netloop.Config{
		Addrs:           addrs,
		Listeners:       r.cfg.Sockets,
		Loops:           r.cfg.Loops,
		MaxConns:        r.cfg.MaxConns,
		SendBufferBytes: r.cfg.SendBufferBytes,
		Log:             r.log,
	}, loop.SystemClock{}, r.accept)
	if errors.Is(err, netloop.ErrMaxConns) {
		return fmt.Errorf("%w: lower %s or raise the limit (ulimit -n)", err, config.EnvMaxConns)
	}
	if err != nil {
		return err
	}
	for _, l := range r.server.Loops() {
		l.OnPanic(r.logPanic)
	}
	r.jobs = loop.NewJobs(jobWorkers, jobWaiting)
	r.makeWorkers()
	return nil
}

// newGuard returns the guard of a relay without a token (R38), nil for one that
// has a token.
func newGuard(cfg config.Config) (*auth.Guard, error) {
	if cfg.HasToken() {
		return nil, nil
	}
	return auth.NewGuard(cfg.Origins, cfg.AnyOrigin, cfg.HostCheck())
}

// bootID returns a random ID for this run, so that consumers can detect that
// positions were lost (R55).
func bootID() string {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return hex.EncodeToString(b[:])
}

func (r *Relay) makeWorkers() {
	r.makeRoutes()
	shared := serve.Config{
		Handler:      r.handler(),
		Refusals:     r.refusals,
		Route:        r.route,
		Budget:       r.budget,
		Jobs:         r.jobs,
		Log:          r.log,
		Gate:         r.gate,
		IdleTimeout:  r.cfg.IdleTimeout,
		AccessLog:    r.cfg.AccessLog,
		LogPath:      r.logPath,
		DecodeBodies: true,
		Compress:     r.cfg.Compress,
	}
	r.setCapRefusals(&shared)
	for _, l := range r.server.Loops() {
		set := fanout.NewSet(l, r.events, r.buffers, fanout.Limits{StallAfter: aepserver.StallAfter})
		r.workers = append(r.workers, serve.NewWorker(shared, l, set))
	}
	r.surface.Attach(r.workers)
	if r.sync != nil {
		r.sync.Attach(r.syncStore, r.workers)
	}
	if r.firehose != nil {
		r.firehose.surface.Attach(r.workers)
	}
	if r.aepws != nil {
		r.aepws.surface.Attach(r.workers, r.jobs)
	}
}

// logPanic logs a panic that a loop recovered. It omits the input, which may
// contain a token (R15).
func (r *Relay) logPanic(loopID int, value any) {
	r.log.Error("panic contained, its connection is closed", "loop", loopID, "panic", fmt.Sprint(value), "stack", string(debug.Stack()))
}

func (r *Relay) accept(l *loop.Loop, t loop.Transport) loop.Handler {
	return r.workers[l.ID].Accept(t)
}

// Start begins serving in the background.
func (r *Relay) Start() error {
	err := r.startFirehose() // first: connections may be waiting already
	r.startSampler()
	go func() {
		r.serveErr = r.server.Serve()
		close(r.served)
	}()
	go r.reclaim()
	if r.cfg.AccessFile != "" {
		go r.watchAccess()
	}
	return err
}

// every calls step once per interval until the relay has stopped.
func (r *Relay) every(interval time.Duration, step func()) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			step()
		case <-r.served:
			return
		}
	}
}

// Addr returns the first bound address as host:port, :port when every interface
// is bound, or unix:path.
func (r *Relay) Addr() string {
	addr, ok := r.server.Addrs()[0].(*net.TCPAddr)
	if !ok {
		return "unix:" + r.server.Addrs()[0].String()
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
