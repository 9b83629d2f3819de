package hub

import (
	"cmp"
	"fmt"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/share"
)

// DefaultKeptBytes has room for about 15,000 different filters of 150 values each.
// Ordinary connections need none of it.
const DefaultKeptBytes = 512 << 20

// Divide shares a budget among the fleets, whose names are its holders, unless there
// can be only one (R1831). Call it before serving.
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

// KeptReason is what to tell a client that Fleet.Kept does not admit.
func (h *Hub) KeptReason() string {
	return fmt.Sprintf("this fleet's filters and subscriptions have used its share of %d bytes (fixed limit); "+
		"close unused connections, or use a smaller filter", h.kept.LimitBytes())
}

// Allowance is a fleet's account for what its connections keep. Up to
// fanout.OrdinaryBytes of a connection are neither counted nor refused. Any goroutine.
type Allowance struct{ *share.Account }

// Admits reports whether a connection may come to keep that many bytes.
func (a Allowance) Admits(bytes int64) bool { return bytes <= fanout.OrdinaryBytes || a.Admit() }

// Resize records that what a connection keeps has changed in size.
func (a Allowance) Resize(fromBytes, toBytes int64) {
	if n := max(toBytes, fanout.OrdinaryBytes) - max(fromBytes, fanout.OrdinaryBytes); n != 0 {
		a.Charge(n)
	}
}
