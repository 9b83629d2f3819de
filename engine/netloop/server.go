package netloop

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// Server owns the listeners, the event loops and every connection. Its methods
// may be called by any goroutine.
type Server struct {
	// Immutable after construction.
	cfg      Config
	log      *slog.Logger
	clock    loop.Clock
	groups   []*listenerGroup
	limits   Limits
	reactors []*reactor
	spare    *spare
	lingers  *lingerers
	quit     chan struct{} // closed when stopping
	ended    chan struct{} // closed by Stop's end or a fatal error
	stopped  chan struct{} // closed when nothing is left
	dead     chan struct{} // closed by a fatal error
	// Set before Serve only (tests shorten them).
	checkEvery time.Duration
	deadChecks int

	serverDriver

	// Guarded by place: the choice of a loop.
	place sync.Mutex

	// Guarded by mu.
	mu        sync.Mutex
	phase     phase
	listeners []net.Listener

	// Guarded by endMu; endErr is immutable once ended is closed.
	endMu   sync.Mutex
	isEnded bool
	endErr  error

	accepting  sync.WaitGroup
	background sync.WaitGroup // the liveness check and the driver's helpers

	// Atomic.
	stopping  atomic.Bool
	conns     atomic.Int64
	acceptors atomic.Int32 // goroutines in acceptFrom
	backlogs  backlogs
	refused   refusals
	refusing  atomic.Bool // see RefuseNew
}

type phase int

const (
	created phase = iota
	listening
	serving
	stopping
)

// New makes a server and its loops; it opens nothing and starts no goroutine.
// It raises the process's soft descriptor limit to the hard one. accept makes
// the handler of each connection, on the connection's loop.
func New(cfg Config, clock loop.Clock, accept loop.AcceptFunc) (*Server, error) {
	cfg.ensureDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if accept == nil || clock == nil {
		return nil, fmt.Errorf("%w: no accept function or no clock", ErrConfig)
	}
	limit, err := raiseLimit()
	if err != nil {
		return nil, err
	}
	limits, err := deriveLimits(limit, cmp.Or(OpenDescriptors(), guessedDescriptors), &cfg)
	if err != nil {
		return nil, err
	}
	s := &Server{
		cfg: cfg, log: cfg.Log, clock: clock, limits: limits,
		spare: &spare{fd: -1}, lingers: newLingerers(limits.slots),
		quit: make(chan struct{}), ended: make(chan struct{}),
		stopped: make(chan struct{}), dead: make(chan struct{}),
		checkEvery: livenessEvery, deadChecks: livenessChecks,
	}
	for i, d := range cfg.groups() {
		s.groups = append(s.groups, newListenerGroup(i, d, accept))
	}
	for i := range cfg.Loops {
		r := &reactor{srv: s, loop: loop.New(i, clock, s.fail), reasons: map[*conn]error{}}
		r.loop.Bind(r.execute)
		r.loop.AddDrainer(r)
		s.reactors = append(s.reactors, r)
	}
	s.initDriver()
	return s, nil
}

// Loops returns the loops, in the order of their IDs. Work may be posted to
// them at once; it runs when Serve has started them.
func (s *Server) Loops() []*loop.Loop {
	loops := make([]*loop.Loop, len(s.reactors))
	for i, r := range s.reactors {
		loops[i] = r.loop
	}
	return loops
}

// Listen opens every listener or none. Connections wait in the kernel until
// Serve.
func (s *Server) Listen() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch s.phase {
	case stopping:
		return ErrStopped
	case created:
	default:
		return ErrAlreadyListening
	}
	lns, err := listenGroups(s.groups)
	if err != nil {
		return err
	}
	s.listeners = lns
	s.phase = listening
	s.log.Info("listening", "addrs", addrsOf(lns), "loops", len(s.reactors),
		"descriptor_limit", s.limits.Descriptors, "reserve", s.limits.Reserve,
		"max_conns", s.limits.Conns)
	return nil
}

// Addrs returns the bound addresses in the order of Config.Addrs, ports
// resolved; "localhost" gives one or two, the IPv4 one first. Those of
// Config.Listeners follow, and then those of each group. Empty before Listen.
func (s *Server) Addrs() []net.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	return addrsOf(s.listeners)
}

func addrsOf(lns []net.Listener) []net.Addr {
	addrs := make([]net.Addr, len(lns))
	for i, ln := range lns {
		addrs[i] = ln.Addr()
	}
	return addrs
}

// Serve accepts and serves connections until Stop has finished, and then returns nil. If
// the context given to Stop ends first, Serve returns that context's error. It returns a
// non-nil error as soon as an event loop dies or hangs; the process cannot keep serving
// then, though Stop may still be called to close what can be closed.
func (s *Server) Serve() error {
	if err := s.start(); err != nil {
		return err
	}
	<-s.ended
	return s.endErr
}

// AwaitDrained waits until no connection is left. If ctx ends first, it returns
// notDrained, wrapped with the number of connections. If the server ends first,
// it returns the result of Serve.
func (s *Server) AwaitDrained(ctx context.Context, notDrained error) error {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for s.Conns() > 0 {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%w (%d)", notDrained, s.Conns())
		case <-s.ended:
			return s.endErr
		}
	}
	return nil
}

// start starts all components. On error it closes them all, including the
// listeners, and the server cannot be reused.
func (s *Server) start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch s.phase {
	case created:
		return ErrNotListening
	case serving:
		return ErrAlreadyListening
	case stopping:
		return nil // Serve waits for the end of Stop
	}
	if err := s.startLoops(); err != nil {
		closeListeners(s.listeners)
		s.phase = stopping
		s.stopping.Store(true)
		s.end(err)
		close(s.stopped)
		return err
	}
	s.phase = serving
	s.spare.fill()
	s.background.Go(s.checkLiveness)
	for _, d := range s.groups {
		for _, ln := range d.bound {
			s.acceptors.Add(1)
			s.accepting.Go(func() {
				defer s.acceptors.Add(-1)
				s.acceptFrom(ln, d)
			})
		}
	}
	return nil
}

// fail makes Serve return err after a loop has failed. The first error wins.
func (s *Server) fail(err error) {
	if s.stopping.Load() || !s.end(err) {
		return
	}
	s.log.Error("event loop lost", "error", err)
	close(s.dead)
}

// end sets the result of Serve. It returns false if one is already set.
func (s *Server) end(err error) bool {
	s.endMu.Lock()
	defer s.endMu.Unlock()
	if s.isEnded {
		return false
	}
	s.isEnded, s.endErr = true, err
	close(s.ended)
	return true
}

// StopAccepting closes the listeners for good (R460). The kernel resets the connections
// that still wait to be accepted, unless another process also has the listening socket
// open. Accepted connections stay open.
func (s *Server) StopAccepting() {
	s.mu.Lock()
	defer s.mu.Unlock()
	closeListeners(s.listeners)
}

// Accepting reports whether Conns can still grow. It stays true for a moment
// after StopAccepting, until the last accepted connection has been counted.
func (s *Server) Accepting() bool { return s.acceptors.Load() > 0 }

// Stop stops accepting, closes the connections that remain, with OnClose for
// each, and ends the loops. It returns nil when nothing is left. When ctx ends
// first, because a handler blocks its loop, it returns ctx's error; what is
// left then ends when the handler returns. A second call waits for the first.
func (s *Server) Stop(ctx context.Context) error {
	s.mu.Lock()
	was := s.phase
	s.phase = stopping
	s.mu.Unlock()
	if was != stopping {
		s.stopping.Store(true)
		close(s.quit)
		for _, r := range s.reactors {
			r.loop.SetStopping()
		}
		s.StopAccepting()
		go s.shutdown(was == serving)
	}
	select {
	case <-s.stopped:
		return nil
	case <-ctx.Done():
		s.end(ctx.Err())
		return ctx.Err()
	}
}

// shutdown stops all components, producers before their consumers.
func (s *Server) shutdown(served bool) {
	if served {
		s.accepting.Wait()
		s.endRegistrations() // while the loops still run
		s.background.Wait()
		s.lingers.stop()
		s.stopLoops()
		s.spare.empty()
	}
	s.end(nil)
	close(s.stopped)
}
