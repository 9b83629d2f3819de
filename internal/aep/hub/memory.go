package hub

import (
	"cmp"
	"fmt"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/share"
)

// DefaultKeptBytes is the default memory budget for subscriptions. It has room for about
// 15,000 different filters of 150 values each. Connections with small subscriptions are not
// charged to it.
const DefaultKeptBytes = 512 << 20

// Divide makes the fleets share a memory budget fairly, each through an account under its name.
// If the relay can have only one fleet, that fleet may use the whole budget (R1831). A refusal
// by the budget is counted for the fleet under the resource why. Call it before serving.
func (h *Hub) Divide(b *share.Budget, why Held) {
	b.Undivided = h.Auth.HasOneFleet
	b.OnRefusal = func(holder string) {
		if f := h.Find(holder); f != nil {
			f.NoteHeld(why)
		}
	}
}

func (h *Hub) newKeptBudget() *share.Budget {
	b := share.NewBudget(h.Memory.Fit(cmp.Or(h.KeptBytes, DefaultKeptBytes)))
	h.Divide(b, HeldForFilters)
	return b
}

// KeptReason is the message for a client whose subscription is refused because its fleet has
// used up Fleet.Kept.
func (h *Hub) KeptReason() string {
	return fmt.Sprintf("this fleet's filters and subscriptions have used its share of %d bytes (fixed limit); "+
		"close unused connections, or use a smaller filter", h.kept.LimitBytes())
}

// Allowance is a fleet's account in a budget for the memory that its connections keep. The
// first fanout.OrdinaryBytes of each connection are free: they are neither counted nor
// refused. Any goroutine.
type Allowance struct{ *share.Account }

// Admits reports whether a connection's memory may grow to that many bytes.
func (a Allowance) Admits(bytes int64) bool { return bytes <= fanout.OrdinaryBytes || a.Admit() }

// Resize records that what a connection keeps has changed in size.
func (a Allowance) Resize(fromBytes, toBytes int64) {
	if n := max(toBytes, fanout.OrdinaryBytes) - max(fromBytes, fanout.OrdinaryBytes); n != 0 {
		a.Charge(n)
	}
}
