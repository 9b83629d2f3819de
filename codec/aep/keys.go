package aep

import (
	"hash/maphash"
	"math/bits"
	"strings"
)

// Keys are hashes of (attribute, kind, value). They let an index find candidate
// filters for an event without a scan. The seed is random per process, so
// clients cannot craft collisions. Candidates must still be confirmed with
// Match.

// maxPrefixCount and maxPrefixBytes limit the prefix keys of a type, so that a
// huge type costs no more than a normal one. Longer patterns are indexed under
// their longest prefix within the limits.
const (
	maxPrefixCount = 16
	maxPrefixBytes = 256
)

var (
	keySeed    = maphash.MakeSeed()
	prefixKey  = maphash.String(keySeed, "type prefix")
	integerKey = maphash.String(keySeed, "integer")
	boolKey    = maphash.String(keySeed, "boolean")

	coreKeys     = coreNameKeys()
	severityKeys = levelKeys(coreKeys[coreSeverity], severityNames[:])
	captureKeys  = levelKeys(coreKeys[coreCapture], levelNames[:])
)

func coreNameKeys() (keys [coreNone]uint64) {
	for c := range coreNone {
		keys[c] = nameKey(coreNames[c])
	}
	return keys
}

func levelKeys(name uint64, levels []string) []uint64 {
	var keys []uint64
	for _, s := range levels {
		keys = append(keys, textKey(name, s))
	}
	return keys
}

// nameKey returns the hash of an attribute name, rotated so that a value equal
// to the name does not cancel it.
func nameKey(name string) uint64 {
	return bits.RotateLeft64(maphash.String(keySeed, name), 31)
}

func textKey(name uint64, s string) uint64 {
	return name ^ maphash.String(keySeed, s)
}

func numberKey(name uint64, n int64) uint64 {
	hi, lo := bits.Mul64(uint64(n)^integerKey, 0x9e3779b97f4a7c15)
	return name ^ bits.RotateLeft64(integerKey, 17) ^ hi ^ lo
}

func largeKey(name uint64, key string) uint64 {
	return name ^ integerKey ^ maphash.String(keySeed, key)
}

func boolValueKey(name uint64, b bool) uint64 {
	return name ^ bits.RotateLeft64(boolKey, int(boolBit(b)))
}

// AppendKeys appends the keys of all filterable attributes of the event to
// dst, absent ones that have a default included (R220), and one for each prefix
// `a.`, `a.b.` of its type. If a filter matches the event, each of the filter's
// Candidates has at least one of these keys. The count is at most the number of
// attributes plus 19. It does not allocate if dst has room, integers beyond 64
// bits excepted. Any goroutine.
func (e *Event) AppendKeys(dst []uint64) []uint64 {
	for c := range coreEpoch {
		if text := e.coreString(c); text != "" {
			dst = append(dst, textKey(coreKeys[c], text))
		}
	}
	dst = append(dst, numberKey(coreKeys[coreEpoch], e.epoch),
		severityKeys[e.severity], captureKeys[e.capture])
	dst = appendPrefixKeys(dst, e.Type())
	for i := range e.attrCount() {
		dst = append(dst, valueKey(nameKey(e.attrName(i)), e.attrValue(i)))
	}
	return dst
}

// AppendKindKeys is AppendKeys for only the type and the severity, which have
// few values in a session.
func (e *Event) AppendKindKeys(dst []uint64) []uint64 {
	dst = append(dst, textKey(coreKeys[coreType], e.Type()), severityKeys[e.severity])
	return appendPrefixKeys(dst, e.Type())
}

func valueKey(name uint64, v Value) uint64 {
	switch v.kind {
	case KindString:
		return textKey(name, v.text)
	case KindBool:
		return boolValueKey(name, v.Bool())
	}
	integer := v.Integer()
	if n, ok := integer.Int64(); ok {
		return numberKey(name, n)
	}
	return largeKey(name, string(integer.AppendKey(nil)))
}

// appendPrefixKeys appends a key for each prefix of typ that ends in a dot.
func appendPrefixKeys(dst []uint64, typ string) []uint64 {
	end := 0
	for range maxPrefixCount {
		dot := strings.IndexByte(typ[end:], '.')
		if dot < 0 || end+dot+1 > maxPrefixBytes {
			break
		}
		end += dot + 1
		dst = append(dst, textKey(prefixKey, typ[:end]))
	}
	return dst
}

// indexablePrefix shortens a pattern's prefix to the longest one that
// appendPrefixKeys can produce. If there is none, no valid type can match (all
// start with a category or x), so any key will do.
func indexablePrefix(prefix string) string {
	end := 0
	for range maxPrefixCount {
		dot := strings.IndexByte(prefix[end:], '.')
		if dot < 0 || end+dot+1 > maxPrefixBytes {
			break
		}
		end += dot + 1
	}
	return prefix[:end]
}

// Candidates returns one set of index keys per predicate, most selective first:
// id, session, run, step, cause, subject, source, agent, extensions, type,
// epoch, severity, capture. A matching event has at least one key from each
// set, so indexing the filter under any one set is enough. An empty set means
// that the filter matches nothing; a nil result means that it has no
// predicates. A severity range yields a key per severity. The caller owns the
// result. Any goroutine.
func (f *Filter) Candidates() [][]uint64 {
	var sets [][]uint64
	for i := range f.predicates {
		sets = append(sets, f.predicates[i].keys())
	}
	return sets
}

// KindCandidates is Candidates for the keys of [Event.AppendKindKeys].
func (f *Filter) KindCandidates() [][]uint64 {
	var sets [][]uint64
	for i := range f.predicates {
		if p := &f.predicates[i]; p.name == "type" || p.name == "severity" {
			sets = append(sets, p.keys())
		}
	}
	return sets
}

func (p *predicate) keys() []uint64 {
	name := nameKey(p.name)
	keys := []uint64{}
	for _, s := range p.texts {
		keys = append(keys, textKey(name, s))
	}
	for _, s := range p.prefixes {
		keys = append(keys, textKey(prefixKey, indexablePrefix(s)))
	}
	for _, n := range p.numbers {
		keys = append(keys, numberKey(name, n))
	}
	for _, s := range p.large {
		keys = append(keys, largeKey(name, s))
	}
	for _, b := range [...]bool{false, true} {
		if p.bools&boolBit(b) != 0 {
			keys = append(keys, boolValueKey(name, b))
		}
	}
	for _, s := range p.levelNames() {
		keys = append(keys, textKey(name, s))
	}
	return sortedSet(keys)
}
