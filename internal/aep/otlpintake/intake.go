package otlpintake

import (
	"fmt"
	"runtime"
	"sync"

	"github.com/sluice-relay/sluice/codec/otlp"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
)

const (
	// exportBudgetBytes bounds the exports that are complete but not yet stored.
	exportBudgetBytes = 128 << 20
	// exportBaseBytes is charged for each export's goroutine and state. Through the budget, it
	// also bounds the number of exports.
	exportBaseBytes = 16 << 10
	// exportEventBytes estimates the memory of one event, counting both its mapped and its
	// submitted form.
	exportEventBytes = 2 << 10
	// exportSpanBytes estimates the memory of one span, of any kind, in its export's index of
	// spans.
	exportSpanBytes = 256
	// largeExportBytes is the most that one request body is charged in the memory budget for
	// OTLP exports that wait to be stored. Any excess stays charged to the budget for request
	// bodies, so that a large export leaves room for other fleets' exports.
	largeExportBytes = 8 << 20
)

// MaxBodyBytes is the largest body, as OTLP recommends.
const MaxBodyBytes = 64 << 20

// Counts say what has become of OTLP records (R1231).
type Counts struct{ Mapped, Dropped, Duplicate, Rejected int64 }

// Intake is what all fleets' exports share. Any goroutine.
type Intake struct {
	// Immutable after construction.
	hub    *hub.Hub
	store  *store.Store
	budget *share.Budget // of the exports that are not stored yet
	turns  *share.Turns
	large  *share.Turns // decodes large exports
	uses   uses         // has its own lock

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	counts Counts
	fleets map[*hub.Fleet]*fleetExports
}

// New returns the intake of a node.
func New(h *hub.Hub, s *store.Store) *Intake {
	t := &Intake{
		hub: h, store: s, budget: share.NewBudget(h.Memory.Fit(exportBudgetBytes)), fleets: map[*hub.Fleet]*fleetExports{},
		turns: share.NewTurns(exportSlots(), h.HeldNoter(hub.HeldForExports)),
		large: share.NewTurns(1, h.HeldNoter(hub.HeldForExports)),
	}
	h.AddTable(&hub.Table{
		Name: "spans", Effect: "the usage of a trace that is still running can count twice",
		Bytes:  func(f *hub.Fleet) int64 { return t.of(f).memory.Bytes() },
		TrimTo: func(f *hub.Fleet, bytes int64) { t.of(f).memory.TrimTo(bytes) },
	})
	h.AddTable(&hub.Table{
		Name: "exporters", Effect: "grants whose exports are useless are not listed",
		Bytes: t.uses.bytes, TrimTo: t.uses.trimTo,
	})
	h.OnErase(func(e hub.Erasure) { t.forget(e.Name, e.Fleet) })
	h.OnRetire(func(f *hub.Fleet) { t.forget(f.Name, f) })
	return t
}

// forget drops the spans of an erased or retired fleet, and what is known of its exporters.
func (t *Intake) forget(name string, f *hub.Fleet) {
	t.mu.Lock()
	delete(t.fleets, f)
	t.mu.Unlock()
	t.uses.mu.Lock()
	delete(t.uses.fleets, name)
	t.uses.mu.Unlock()
}

// exportSlots returns how many exports may be decoded or converted to events at once. It leaves
// half of the processors to the event loops. It allows at most four, because more would only
// multiply the memory used for decoding.
func exportSlots() int { return min(max(runtime.GOMAXPROCS(0)/2, 1), 4) }

func (t *Intake) count(c Counts) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts.Mapped += c.Mapped
	t.counts.Dropped += c.Dropped
	t.counts.Duplicate += c.Duplicate
	t.counts.Rejected += c.Rejected
}

// Totals returns the counts since the start.
func (t *Intake) Totals() Counts {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts
}

// fleetExports is the state of one fleet's exports. Any goroutine.
type fleetExports struct {
	memory otlp.Memory
	// An export gets its traces' turn first, and then its sessions', by the tool's id.
	traces, sessions queues
}

// of returns the state of a fleet's exports.
func (t *Intake) of(f *hub.Fleet) *fleetExports {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.fleets[f] == nil {
		if f.HasLeft() {
			return new(fleetExports) // a late export must not keep the fleet in memory
		}
		t.fleets[f] = new(fleetExports)
	}
	return t.fleets[f]
}

// hold reserves n more bytes for the export in its fleet's share of the memory budget for
// exports, and reports whether it could. The check for room counts neither n nor what this
// export already holds, so an export of any size fits eventually, once others have finished
// (R1230).
func (e *Export) hold(n int64) bool {
	account := e.intake.budget.Account(e.Fleet.Name)
	if !account.HasRoomBeside(e.held) {
		e.Fleet.NoteHeld(hub.HeldForExports)
		return false
	}
	if e.held == 0 {
		n += exportBaseBytes
	}
	account.Charge(n)
	e.held += n
	return true
}

func (e *Export) release() {
	e.intake.budget.Account(e.Fleet.Name).Give(e.held)
	e.held = 0
}

func (t *Intake) exportsFull() *Refusal {
	return Unavailable(fmt.Sprintf("too many exports are waiting: this fleet has used its share of %d bytes (fixed limit)", t.budget.LimitBytes()))
}

// Compute calls work, which must not wait, when the fleet has a slot.
func (t *Intake) Compute(f *hub.Fleet, work func(*share.Turn)) { t.turns.Do(f.Name, work) }

// decoders returns the semaphore that limits concurrent decoding for an export of this size.
// One pass over a body cannot be interrupted, so large exports have one of their own, with a
// single slot, and do not delay small ones (R2362).
func (e *Export) decoders() *share.Turns {
	if e.held >= largeExportBytes {
		return e.intake.large
	}
	return e.intake.turns
}
