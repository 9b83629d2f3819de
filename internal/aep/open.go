package aep

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/aep/board"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/push"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/lib/memory"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

const name = "aep"

const (
	reclaimInterval = 5 * time.Second
	// reclaimBytes is how much must be dropped before memory is explicitly
	// returned to the OS. Otherwise a relay that goes idle after disconnecting
	// many slow consumers keeps 1.2 GB until the periodic collection two minutes
	// later.
	reclaimBytes = 64 << 20
)

var errIngest = errors.New("publishing is paused because an event loop is behind")

// running implements surface.Surface.
type running struct {
	// Immutable after construction.
	*aepserver.Surface
	cfg   *Module
	host  *surface.Host
	board *board.Board  // nil if it is off
	push  *push.Service // likewise

	// Atomic.
	history     atomic.Pointer[historyParts] // nil without a log, and until it is open
	clock       outageClock
	keys        keyGate
	catchUp     atomic.Pointer[report.CatchUp] // of the latest sample; nil before the first
	reloadRatio atomic.Uint64                  // of the latest sample, as the bits of a float64

	// Owned by the sampler.
	reloads     reloadWindow
	buffersFrom stream.Pos // the log's position before the current rise of the buffers
}

// Open implements surface.Module.
func (m *Module) Open(h *surface.Host) (surface.Surface, surface.Hooks, error) {
	r := m.attach(h)
	hooks := surface.Hooks{Start: r.start, Busy: r.Busy, Trim: r.fitMemory, FindFleet: r.findFleet}
	if m.Push {
		r.push = push.New(r.Hub(), push.Config{Hosts: m.PushHosts, Roots: h.Roots, DataDir: h.DataDir})
		hooks.EraseFleet = r.push.EraseFleet
	}
	r.Hub().OnErase(func(e hub.Erasure) { h.EraseFleet(e.Name, e.At) })
	if m.Board {
		r.board = board.New()
		hooks.Home, hooks.Resolve = r.board, r.board.Resolve
	}
	switch {
	case m.Cluster.Enabled():
		hooks.Restore, hooks.About = r.restore, "This relay is a node of a cluster. Events survive a restart."
		hooks.Draining = r.announceDrain
	case m.History.Enabled():
		hooks.Restore, hooks.About = r.restore, "Events are stored on disk and survive a restart."
		if err := h.CheckData(historystore.FileName); err != nil {
			return nil, hooks, err
		}
	}
	return r, hooks, nil
}

// findFleet implements surface.Hooks.FindFleet.
func (r *running) findFleet(fleet string, until time.Time) (place string, err error) {
	if r.push != nil && r.push.HoldsFleet(fleet, until) {
		return push.FileName, nil
	}
	return r.FindFleet(fleet, until)
}

// Off implements surface.Dormant. Dashboards expect these metrics of every relay.
func (m *Module) Off(h *surface.Host) report.Source {
	source := m.attach(h).Report()
	source.Tables = nil
	return source
}

func (m *Module) attach(h *surface.Host) *running {
	cfg := aepserver.Config{
		Config: hub.Config{
			Auth: h.Auth, Log: h.Log, Events: h.Events, Buffers: h.Buffers, Started: h.Started,
			Memory: h.Memory, WantedBufferBytes: h.WantedBufferBytes, OwnBufferBytes: h.OwnBufferBytes,
			UsageDays: m.UsageDays,
			PaceOff:   !m.Pace,
			Rate:      limit.NewRate(m.IngestRate, m.IngestBurst, h.Started),
		},
		Guard:          h.Guard,
		BufferEvents:   h.Buffers.Config().EventsPerSession,
		MaxBodyBytes:   m.MaxBodyBytes,
		MaxBatchEvents: m.MaxBatchEvents,
		Exports:        m.exportLimits(),
		Questions:      m.Questions,
		MaxFrom:        m.MaxFrom,
		Delay:          m.Delay,
		WatchTick:      m.WatchTick,
		MinDelay:       m.MinDelay,
		Boot:           bootID(),
	}
	r := &running{cfg: m, host: h}
	cfg.MaxSubscriberAge = m.MaxSubscriberAge
	cfg.Outage = r.outage
	cfg.FinishErasures = h.FinishErasures
	cfg.Devices = func(x *serve.Exchange, g *auth.Grant, guarded error) { r.push.Serve(x, g, guarded) }
	r.Surface = aepserver.New(cfg)
	r.Attach(h.Workers)
	return r
}

// bootID returns a random ID for this run, so that consumers can detect that
// positions were lost (R55).
func bootID() string {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return hex.EncodeToString(b[:])
}

// start watches the history, sends notifications, packs the replay buffers, and returns memory
// after mass disconnects.
func (r *running) start() error {
	if r.push != nil {
		r.push.Start()
	}
	if h := r.history.Load(); h != nil {
		go r.watch(h.journal)
		go r.host.Every(outageTick, r.checkOutage)
	}
	machineBytes := platform.MachineBytes()
	pacer := memory.NewPacer(r.host.GCPercent)
	go r.host.Every(time.Second, func() {
		r.Tick()
		r.Hub().CheckMachine(machineBytes)
		r.Hub().PackIfDue(r.host.Stopped)
		pacer.Adjust(r.Hub().PackedBytes())
	})
	var seen int64
	go r.host.Every(reclaimInterval, func() {
		if now := r.DroppedBytes(); now-seen >= reclaimBytes {
			seen = now
			debug.FreeOSMemory()
		}
	})
	return nil
}

// Serve implements surface.Surface.
func (r *running) Serve(x *serve.Exchange) {
	if r.board == nil || !r.board.ServeAsset(x) {
		r.Surface.Serve(x)
	}
}

// Ready implements surface.Surface.
func (r *running) Ready() error {
	if err := r.historyReady(); err != nil {
		return err
	}
	if !r.Surface.Ready() {
		return errIngest
	}
	switch h := r.history.Load(); {
	case h == nil:
		return nil
	case h.cluster != nil:
		return r.keysReady(h.cluster)
	default:
		return surface.StoreFailure(h.store.Failure())
	}
}

// Stop implements surface.Surface.
func (r *running) Stop(phase surface.Phase) error {
	switch phase {
	case surface.StopWaiting:
		r.StopWaiting()
	case surface.SealRequests:
		r.SealRequests()
	case surface.Seal:
		if nodes := r.nodes(); nodes != nil {
			nodes.Leave() // no earlier: agents that were still connected needed their commands (R816)
		}
		r.Seal()
	case surface.Flush:
		if r.push != nil {
			r.push.Stop()
		}
		return r.closeHistory()
	}
	return nil
}
