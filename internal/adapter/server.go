package adapter

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const readTimeout = 10 * time.Second

// Times that tests change.
var (
	replyTimeout  = 2 * time.Second        // for the adapter to reply, or to announce a wait
	probeTimeout  = time.Second            // for finding out whether anyone can answer
	outageCheck   = time.Second            // between checks of the connection while a question is held
	watchInterval = 250 * time.Millisecond // between looks at what no hook reports
	drainTimeout  = 2 * time.Second        // for the last replies, and for the relay's acknowledgements
)

var errStopping = errors.New("the adapter is shutting down")

// Config configures [Run].
type Config struct {
	Settings // must be valid

	Dir    string              // state directory
	Getenv func(string) string // looks up SecretVariables
	Log    *slog.Logger
	// HooksEverywhere, if set, reports whether a tool's hooks are installed for the user,
	// and not only in projects.
	HooksEverywhere func(tool string) bool
	// Detached says that a hook or "install" has started the adapter in the background.
	// It then picks a free port if Listen is taken, so that command hooks, which look up
	// the address, keep working.
	Detached bool
}

type server struct {
	// immutable after construction
	cfg      Config
	self     Instance
	runDir   string // see RunDir
	sawMain  bool   // the state directory was visibly locked at the start
	label    label
	relay    *client.Relay
	redactor *redactor
	guard    *auth.Guard
	stop     context.CancelFunc
	exports  chan struct{} // has an element for each open export

	refused refusals // has its own lock

	// atomic
	spare    atomic.Pointer[bytes.Buffer] // see recycle
	lastHook atomic.Pointer[time.Time]    // the start, until a hook arrives
	reached  atomic.Bool                  // the relay has accepted a connection

	mu sync.Mutex
	// guarded by mu
	workers map[string]*worker // by tool; nil after shutdown
}

// Run runs an adapter until ctx ends or [Stop] is called. It returns ErrRunning
// if the state directory has an adapter already.
func Run(ctx context.Context, cfg Config) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	cfg.Settings = cfg.InEffect()
	build := ThisBuild()
	s, err := newServer(cfg, stop)
	if err != nil {
		return err
	}
	runDir, unlock, err := lockDir(cfg.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	s.runDir = runDir
	s.lastHook.Store(new(time.Now()))
	s.leaveSubdir()
	s.label = s.newLabel()
	listener, err := listen(cfg)
	if err != nil {
		return err
	}
	defer func() { _ = listener.Close() }()
	s.self = Instance{
		PID: os.Getpid(), Address: listener.Addr().String(), Key: rand.Text(), Build: build,
		SecretVariables: cfg.SecretVariables, Detached: cfg.Detached,
		Device: platform.Device(runDir), FileSystem: localFileSystem(runDir), place: here(),
	}
	defer s.removeRecord()
	if err := errors.Join(saveHookKey(cfg), s.writeRecord()); err != nil {
		return err
	}
	return s.serve(ctx, listener)
}

func newServer(cfg Config, stop context.CancelFunc) (*server, error) {
	relay, err := client.New(cfg.URL, cfg.Token)
	if err != nil {
		return nil, err
	}
	roots, err := client.LoadRoots(cfg.CAFile)
	if err != nil { // hooks must still be served, and their events kept
		cfg.Log.Warn("cannot read the saved --ca-file, so only the system's authorities are trusted", "error", err)
	}
	relay.Trust(roots)
	relay = cfg.withToken(relay)
	guard, err := auth.NewGuard(nil, false, true)
	return &server{
		cfg: cfg, relay: relay, redactor: newRedactor(cfg), guard: guard, stop: stop, sawMain: isLocked(cfg.Dir),
		exports: make(chan struct{}, maxOpenExports), workers: map[string]*worker{},
	}, err
}

func listen(cfg Config) (net.Listener, error) {
	listener, err := net.Listen("tcp", cfg.Listen)
	switch {
	case err == nil:
		return listener, nil
	case cfg.Detached:
		cfg.Log.Error(portTaken(cfg.Listen), "error", err)
		return net.Listen("tcp", "127.0.0.1:0")
	}
	return nil, fmt.Errorf("%w; choose another port with --listen", err)
}

func portTaken(address string) string {
	return "another program had " + address + " when the adapter started, and HTTP hooks and telemetry go there: install again with --listen auto"
}

func (s *server) serve(ctx context.Context, listener net.Listener) error {
	web := &http.Server{
		Handler: s.routes(), ReadHeaderTimeout: readTimeout, IdleTimeout: time.Hour,
		MaxHeaderBytes: 16<<10 + secretHeaderBytes(s.cfg.SecretVariables),
		ErrorLog:       slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelWarn),
	}
	failed := make(chan error, 1)
	go func() { failed <- web.Serve(listener) }()
	s.cfg.Log.Info("adapter listening", "address", s.self.Address, "relay", s.relay.String())
	s.resume()
	var err, reason error
	var sharing sync.WaitGroup
	if here().known() {
		sharing.Go(func() { reason = s.keepRecord(ctx) })
		sharing.Go(func() { s.adoptLogs(ctx) })
	}
	select {
	case err = <-failed:
	case <-ctx.Done():
	}
	s.stop()
	sharing.Wait()
	s.closeWorkers()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	if web.Shutdown(ctx) != nil {
		_ = web.Close()
	}
	s.relay.HTTP.CloseIdleConnections()
	s.cfg.Log.Info("adapter stopped")
	return errors.Join(err, reason)
}

// resume starts the workers of the tools used before, which may have events to
// send.
func (s *server) resume() {
	for _, tool := range hooks.Tools() {
		if _, err := os.Stat(s.outboxDir(tool)); err != nil {
			continue
		}
		if _, err := s.worker(tool); err != nil {
			s.cfg.Log.Error("cannot open the saved events", "tool", tool.Name, "error", err)
		}
	}
}

func (s *server) outboxDir(tool *hooks.Tool) string {
	return filepath.Join(s.runDir, logsDir, tool.Name)
}

// worker returns the worker of a tool, and starts it on first use.
func (s *server) worker(tool *hooks.Tool) (*worker, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.workers == nil {
		return nil, errStopping
	}
	if w := s.workers[tool.Name]; w != nil {
		return w, nil
	}
	w, err := startWorker(s, tool)
	if err == nil {
		s.workers[tool.Name] = w
	}
	return w, err
}

func (s *server) closeWorkers() {
	s.mu.Lock()
	workers := s.workers
	s.workers = nil
	s.mu.Unlock()
	var closing sync.WaitGroup
	for _, w := range workers {
		closing.Go(w.close)
	}
	closing.Wait()
}
