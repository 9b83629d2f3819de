package follow

import (
	"net/url"
	"strconv"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// maxFrom is the default of AEP_MAX_FROM. A relay does not announce its limit,
	// so the client halves this after each refusal.
	maxFrom = 500
	// maxQueryBytes keeps a request line below 8 KiB, the default limit of
	// proxies. The relay itself would accept more.
	maxQueryBytes = 6 << 10
	// maxFrameBytes keeps a subscribe frame below the smallest limit that a relay
	// may have (R332).
	maxFrameBytes = 256 << 10
)

// request describes the live subscription or one finite replay.
type request struct {
	// Immutable after construction. At most one of the next four is set.
	cursor, since string         // what follows a place or a time in the history (R831)
	all           bool           // everything in the buffers (R171)
	from          []aep.Position // what follows these in the buffers (R165)

	live       bool
	muted      bool // nothing is delivered, and the follower's cursor stays
	named      bool // only the sessions that covered names are wanted
	incomplete bool // sessions that from does not name may have events too

	until func(event) bool // if set, a muted request ends at the first match

	// Owned by the follower.
	covered  *coverage // nil unless it repeats what positions have passed
	reached  string    // the last cursor received
	hasMoved bool      // a cursor has passed the one at which it began

	namesFleets bool // the relay has confirmed that (R2803)
}

func (r *request) hasCursor() bool { return r.cursor != "" || r.since != "" }

// wire is a position as it is sent.
type wire struct {
	Session string `json:"session"`
	Epoch   int64  `json:"epoch"`
	Seq     int64  `json:"seq"`
}

// fromJSON returns positions as JSON (R174).
func fromJSON(positions []aep.Position) []byte {
	list := make([]wire, len(positions))
	for i, p := range positions {
		list[i] = wire{p.Session, p.Epoch, p.Seq}
	}
	return encode(list)
}

// wantsFleets reports whether to ask for fleets even with a token of one. A FleetSink's
// memory may outlast the token, and the relay refuses that with some filters (R2804).
func (f *follower) wantsFleets() bool {
	if f.o.ShowFleet || f.fleetSink == nil {
		return f.o.ShowFleet
	}
	filter, err := aep.ParseFilter([]byte(f.o.Filter))
	return err == nil && !filter.TestsFleet()
}

// query returns the parameters of GET /stream. Positions always go in from,
// since Last-Event-ID would resume the other sessions too.
func (f *follower) query(r *request) url.Values {
	query := url.Values{}
	if f.o.Filter != "" {
		query.Set("filter", f.o.Filter)
	}
	if f.o.Ceiling != "" {
		query.Set("capture", f.o.Ceiling)
	}
	if f.o.Delay != "" {
		query.Set("delay", f.o.Delay)
	}
	query.Set(aep.ShowFleet, aep.ShowFleetAuto)
	if f.wantsFleets() {
		query.Set(aep.ShowFleet, "1")
	}
	if f.offers.heartbeat { // a relay that lacks it would log a warning
		query.Set(aep.Heartbeat, strconv.FormatInt(client.Heartbeat.Milliseconds(), 10))
	}
	if !r.live {
		query.Set("live", "0")
	}
	switch {
	case r.cursor != "":
		query.Set("cursor", r.cursor)
	case r.since != "":
		query.Set("since", r.since)
	case r.all:
		query.Set("from", "all")
	case len(r.from) > 0:
		query.Set("from", string(fromJSON(r.from)))
	}
	return query
}
