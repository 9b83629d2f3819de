package follow

import (
	"net/url"

	"github.com/sluice-relay/sluice/codec/aep"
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
	index int // of a replay, from 1
	live  bool
	// all requests everything held (R171); from requests the events after its
	// positions (R165).
	all  bool
	from []aep.Position
}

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
	if !r.live {
		query.Set("live", "0")
	}
	switch {
	case r.all:
		query.Set("from", "all")
	case len(r.from) > 0:
		query.Set("from", string(fromJSON(r.from)))
	}
	return query
}

func positionsOf(chunk []*track) []aep.Position {
	from := make([]aep.Position, len(chunk))
	for i, t := range chunk {
		from[i] = t.position()
	}
	return from
}

// split cuts sessions into lists that fit into one request each. With socket the
// first is for a subscribe frame, which has more room. There are none if the
// relay takes no positions.
func (f *follower) split(known []*track, socket bool) [][]*track {
	var chunks [][]*track
	for len(known) > 0 && f.fromLimit > 0 {
		room := maxQueryBytes
		length := func(t *track) int { return len(url.QueryEscape(string(fromJSON([]aep.Position{t.position()})))) }
		if socket && len(chunks) == 0 {
			room = maxFrameBytes
			length = func(t *track) int { return len(fromJSON([]aep.Position{t.position()})) }
		}
		n := 0
		for n < len(known) && n < f.fromLimit {
			if room -= length(known[n]); room < 0 && n > 0 {
				break
			}
			n++
		}
		chunks = append(chunks, known[:n])
		known = known[n:]
	}
	return chunks
}
