package entry

import (
	"crypto/sha256"
	"strconv"
	"unsafe"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/stream"
)

// selector is a filter as the engine sees it.
type selector struct{ *aep.Filter }

// Match implements fanout.Selector: the filter sees the event as received
// (R225).
func (s selector) Match(e stream.Event) bool {
	ev, _ := Unwrap(e)
	return ev != nil && s.Filter.Match(ev)
}

var _ fanout.Selector = selector{}

// fleetSelector is a filter on the events of one fleet (tenant). It does not refer to a
// subscriber's grant (access rights), so subscribers with different grants but equal rights
// can be served as one group and share the encoded bytes.
type fleetSelector struct {
	filter    *aep.Filter
	key       FleetKey
	canonical string
}

// Match implements fanout.Selector.
func (s *fleetSelector) Match(e stream.Event) bool {
	ev, key := Unwrap(e)
	return key == s.key && ev != nil && s.filter.Match(ev)
}

// Candidates implements fanout.Selector with the keys of fleetEvent.AppendKeys.
func (s *fleetSelector) Candidates() [][]uint64 {
	sets := s.filter.Candidates()
	if s.key.isDefault() {
		return sets
	}
	mask := s.key.fleet.mask
	if sets == nil {
		return [][]uint64{{mask}}
	}
	for _, set := range sets {
		for i := range set {
			set[i] ^= mask
		}
	}
	return sets
}

// Canonical implements fanout.Selector.
func (s *fleetSelector) Canonical() string { return s.canonical }

// Description implements serve.DescribedSelector.
func (s *fleetSelector) Description() string { return s.filter.Canonical() }

// Size implements fanout.Sized.
func (s *fleetSelector) Size() (bytes, keys int) {
	bytes, keys = s.filter.Size()
	return bytes + aep.TextBytes(s.canonical), keys
}

// leastDigestedBytes is the length of a canonical text from which a digest replaces it.
const leastDigestedBytes = 512

// largeSelector has a short canonical text, and knows its size. At each change of a socket's
// subscriptions, the engine joins and sums those of all of them.
type largeSelector struct {
	fanout.Selector
	filter      *aep.Filter
	digest      string
	bytes, keys int
}

type sizedSelector interface {
	fanout.Selector
	fanout.Sized
}

// digested returns a small selector as it is.
func digested(s sizedSelector, filter *aep.Filter) fanout.Selector {
	if len(s.Canonical()) < leastDigestedBytes {
		return s
	}
	sum := sha256.Sum256([]byte(s.Canonical()))
	large := &largeSelector{Selector: s, filter: filter, digest: "\x00" + string(sum[:])} // no other text begins so
	large.bytes, large.keys = s.Size()
	large.bytes += int(unsafe.Sizeof(*large)) + aep.TextBytes(large.digest)
	return large
}

// Canonical implements fanout.Selector.
func (s *largeSelector) Canonical() string { return s.digest }

// Description implements serve.DescribedSelector.
func (s *largeSelector) Description() string { return s.filter.Canonical() }

// Size implements fanout.Sized.
func (s *largeSelector) Size() (bytes, keys int) { return s.bytes, s.keys }

// SelectorOf returns a filter on the events of all fleets.
func SelectorOf(filter *aep.Filter) fanout.Selector { return digested(selector{filter}, filter) }

// SelectorIn returns a filter on the events of one fleet.
func SelectorIn(key FleetKey, fleet string, filter *aep.Filter) fanout.Selector {
	if !key.isDefault() { // an erased fleet and the next of its name must share no group
		fleet += "#" + strconv.FormatUint(key.fleet.mask, 36)
	}
	s := &fleetSelector{filter, key, fleet + filter.Canonical()}
	return digested(Shared(s, key), filter)
}

// PermitOf wraps the filter that limits which events a client may see. The engine uses it to
// keep a replay from revealing anything about other events.
func PermitOf(filter *aep.Filter) fanout.Permit { return selector{filter} }
