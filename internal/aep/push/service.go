package push

import (
	"context"
	"crypto/x509"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/lib/tick"
)

const (
	// upkeepInterval is how often ended devices are removed, and a failed save is repeated.
	upkeepInterval = 5 * time.Second
	// rereadInterval is the time between two attempts to read the file, which may be large.
	rereadInterval = 30 * time.Second
	// stopGrace is how long a stop waits for the answers of push services.
	stopGrace = 2 * time.Second
)

// Config is what the service knows of the relay.
type Config struct {
	Hosts   []string       // from ParseHosts
	Roots   *x509.CertPool // nil for the system's
	DataDir string
}

// Service holds a node's devices, and sends to them.
type Service struct {
	// Immutable after construction.
	hub       *hub.Hub
	hosts     hosts
	transport http.RoundTripper
	stopping  chan struct{}
	requests  context.Context // ends stopGrace after stopping
	cancel    context.CancelFunc
	running   sync.WaitGroup // grows under mu, unless stopped

	// Each has its own lock.
	file     file
	tests    limit.Buckets[grantName]
	changes  limit.Buckets[grantName]
	failures limit.Log

	mu sync.Mutex
	// Guarded by mu.
	devices map[string]*device   // by endpoint
	byFleet map[string][]*device // by the fleet of their grant
	inboxes map[*hub.Fleet]*inbox
	served  map[*hub.Fleet][]*device // those that have a queue
	erased  map[string]time.Time     // by fleet, for a file that is read late
	ended   memory                   // the subscriptions that their push services have called gone
	version uint64                   // counts the changes that the file must get
	stopped bool
	// inboxBytes is all inboxes, and what was taken from them and is being offered.
	inboxBytes int64

	// Atomic.
	sent, failed, gone, dropped atomic.Int64
}

// New reads the stored devices. The service sends nothing before Start.
func New(h *hub.Hub, cfg Config) *Service {
	s := &Service{
		hub: h, hosts: cfg.Hosts, transport: hosts(cfg.Hosts).transport(cfg.Roots), stopping: make(chan struct{}),
		devices: map[string]*device{}, inboxes: map[*hub.Fleet]*inbox{}, served: map[*hub.Fleet][]*device{},
		byFleet: map[string][]*device{}, erased: map[string]time.Time{},
	}
	s.requests, s.cancel = context.WithCancel(context.Background())
	s.file.dir = cfg.DataDir
	h.AddTable(&hub.Table{Name: "notifications", Effect: "a device is told only of the latest news", Bytes: s.queuedBytes, TrimTo: s.trimQueues})
	h.AddTable(&hub.Table{
		Name: "notified", Effect: "a notification can be repeated, or count too few open questions",
		Bytes: s.toldBytes, TrimTo: s.trimTold,
	})
	s.load()
	return s
}

// Start must be called after recovery from the history. Of the recovered events, only the
// questions that are still open cause notifications (R2208).
func (s *Service) Start() {
	s.serveStored()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.goLocked(s.upkeep)
}

// serveStored begins to notify the devices that were read from the file.
func (s *Service) serveStored() {
	s.checkHolders()
	s.mu.Lock()
	s.listenLocked()
	hasDevices := len(s.devices) > 0
	s.mu.Unlock()
	if hasDevices {
		s.noteOpenQuestions()
	}
}

// Stop waits briefly for the messages that are under way, and saves the devices.
func (s *Service) Stop() {
	s.mu.Lock()
	if !s.stopped {
		close(s.stopping)
	}
	s.stopped = true
	s.listenLocked()
	s.mu.Unlock()
	impatience := time.AfterFunc(stopGrace, s.cancel)
	s.running.Wait()
	impatience.Stop()
	s.cancel()
	if t, ok := s.transport.(*http.Transport); ok {
		t.CloseIdleConnections()
	}
	s.save()
}

// listenLocked lets the hub call only while there is somebody to tell.
func (s *Service) listenLocked() {
	if len(s.devices) == 0 || s.stopped {
		s.hub.OnNews.Store(nil)
		return
	}
	s.hub.OnNews.Store(new(hub.NewsFunc(s.note)))
}

func (s *Service) goLocked(f func()) {
	if !s.stopped {
		s.running.Go(f)
	}
}

func (s *Service) upkeep() {
	timer := time.NewTimer(upkeepInterval)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			timer.Reset(tick.Until(upkeepInterval))
		case <-s.stopping:
			return
		}
		if s.loadAgain() {
			s.serveStored()
		}
		s.checkHolders()
		s.save()
	}
}

// Counters are the service's metrics.
type Counters struct {
	Devices            int
	Sent, Failed, Gone int64 // requests, by their outcome
	Dropped            int64 // questions and runs that a device was not told of
}

// Counters returns the current values. s may be nil.
func (s *Service) Counters() Counters {
	if s == nil {
		return Counters{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return Counters{len(s.devices), s.sent.Load(), s.failed.Load(), s.gone.Load(), s.dropped.Load()}
}
