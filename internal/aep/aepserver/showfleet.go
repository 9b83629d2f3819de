package aepserver

import (
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
)

// fleetFilterRefusal is for a reader who is shown fleets and filters by them. Filters see
// an event as it was published, so only forged events would match (R2804).
const fleetFilterRefusal = "a filter cannot test " + aep.AttrFleet + "; to read one fleet, use a grant of that fleet"

// asksForFleets reports whether h asks for a stream whose events name their fleet.
func asksForFleets(h *http1.Head) bool {
	value, _ := http1.QueryValue(h.RawQuery, aep.ShowFleet)
	return value == "1" && string(h.Path) == "/stream"
}

// confirmingFleets returns the fields of a stream's response, with the confirmation if h
// asks for fleets (R2803). It does not change its argument.
func confirmingFleets(fields []http1.Field, h *http1.Head) []http1.Field {
	if !asksForFleets(h) {
		return fields
	}
	return append(
		slices.Clip(fields),
		http1.Field{Name: aep.ShowFleetHeader, Value: "1"},
		http1.Field{Name: "Access-Control-Expose-Headers", Value: aep.ShowFleetHeader},
	)
}
