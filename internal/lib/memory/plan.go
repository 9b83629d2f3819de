package memory

import "runtime/debug"

const (
	mebibyte = 1 << 20

	// besideBuffersBytes is what the rest of a large relay needs: the default buffers of
	// 1 GiB run well under a soft limit of 1,600 MiB.
	besideBuffersBytes = 576 * mebibyte
	// usualBufferBytes is what the buffers take where more would fit.
	usualBufferBytes = 1024 * mebibyte
	// wholeRefillLimitBytes is the highest limit under which a start refills the buffers' whole part.
	wholeRefillLimitBytes = 2048 * mebibyte
	// minBudgetBytes keeps a relay working under a limit that is too small for it.
	minBudgetBytes = 8 * mebibyte
)

// Plan divides a limit. All sizes are in bytes. The zero value has no limit, and lowers
// nothing.
type Plan struct {
	Limit int64
	// Room is what the process may need before memory is short. The rest of the limit
	// is for garbage, the program's code, and the time that the guard takes to act.
	Room int64
	// Buffers is the part that the replay buffers of all fleets share with State. Window is the
	// most for the live window, and Budget for each other holder.
	Buffers, Window, Budget int64
	// Margin is the part of Buffers above [Plan.ReplayCeiling]. Only State may use it.
	Margin int64
	// Refill, unless it is 0, is the most that a start puts back into the buffers that several
	// fleets share. Under a high limit, Replay is most of the room. But a start has to read
	// more events than it keeps, before it knows each fleet's share (R4496).
	Refill int64
}

// NewPlan divides limit, which is 0 for none. soft is the operator's GOMEMLIMIT, or 0.
// A high one says that the process may come closer to the limit.
func NewPlan(limit, soft int64) Plan {
	if limit == 0 {
		return Plan{}
	}
	p := Plan{Limit: limit, Room: min(max(soft, limit/4*3), limit/8*7)}
	p.Buffers = budgetOf(max(p.Room/3, p.Room-besideBuffersBytes))
	p.Margin = max(p.Buffers-p.ReplayCeiling(), 0)
	p.Window = budgetOf(p.Room / 6)
	// The window mostly holds the buffers' events, so three other holders can be full at once.
	p.Budget = budgetOf((p.Room - min(p.Buffers, usualBufferBytes)) / 4)
	if limit > wholeRefillLimitBytes {
		p.Refill = max(p.Room/2, NewPlan(wholeRefillLimitBytes, soft).Buffers)
	}
	return p
}

func budgetOf(bytes int64) int64 { return max(bytes/mebibyte*mebibyte, minBudgetBytes) }

// Limited reports whether there is a limit.
func (p Plan) Limited() bool { return p.Limit > 0 }

// ReplayCeiling returns the most that replay buffers can hold without starving the collector.
// The heap's holes, metadata and garbage grow with the buffers, so a fixed margin is not enough:
// with 576 MiB left of 12 GiB, an idle relay collected without pause.
func (p Plan) ReplayCeiling() int64 { return budgetOf(p.Room / 3 * 2) }

// Fit returns the size for a budget that would be wanted bytes without a limit.
func (p Plan) Fit(wanted int64) int64 {
	if !p.Limited() {
		return wanted
	}
	return min(wanted, p.Budget)
}

// State returns the most for what must not be forgotten: half of a budget, and all that
// the buffers can give up.
func (p Plan) State() int64 { return p.Budget/2 + p.Buffers - p.leastBuffers() }

// Reserve returns by how much the smaller holders of state may exceed State together.
func (p Plan) Reserve() int64 { return p.Budget / 4 }

// LimitForState returns the lowest limit, in steps of 64 MiB, whose State has room for so
// many bytes.
func LimitForState(bytes int64) int64 {
	const step = 64 * mebibyte
	limit := max(bytes/step, 1) * step
	for NewPlan(limit, 0).State() < bytes {
		limit += step
	}
	return limit
}

// BuffersBeside returns what is left of Buffers beside so many bytes of state.
func (p Plan) BuffersBeside(state int64) int64 {
	return min(max(p.State()-state, 0)+p.leastBuffers(), p.Buffers)
}

// Replay returns the most for the replay buffers that the fleets share.
func (p Plan) Replay() int64 { return p.Buffers - p.Margin }

// ReplayBeside returns the most for the replay buffers beside so many bytes of state. State
// displaces events before it takes the collector's margin.
func (p Plan) ReplayBeside(state int64) int64 {
	return max(p.BuffersBeside(state)-p.Margin, p.leastBuffers())
}

func (p Plan) leastBuffers() int64 { return p.Buffers / 8 }

// MakeRoom reports whether one allocation of so many bytes fits. Before a large one, it collects
// the garbage: that normally fills the room, and Go collects only after an allocation, so the
// process could pass its limit although all that is in use fits. Loops must not call it.
func (p Plan) MakeRoom(bytes int64) bool {
	if !p.Limited() || bytes <= (p.Limit-p.Room)/8 {
		return true
	}
	debug.FreeOSMemory()
	meter := Meter{conns: func() int64 { return 0 }}
	return meter.Measure().Total()+bytes <= p.Room
}
