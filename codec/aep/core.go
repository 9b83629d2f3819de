package aep

import "hash/maphash"

// core is one of the seventeen core attributes of the envelope.
type core uint8

// The order matters. The strings that an Event stores come first, then the
// epoch, which is stored as written. The rest are validated, then stored in
// another form or dropped.
const (
	coreID core = iota
	coreType
	coreSubject
	coreSource
	coreAgent
	coreSession
	coreRun
	coreStep
	coreCause
	coreEpoch
	coreSeq
	coreSeverity
	coreCapture
	coreAEP
	coreTime
	coreTraceparent
	coreData
	coreNone // an extension attribute

	coreSpans = int(coreEpoch) + 1
)

var coreNames = [coreNone]string{
	"id", "type", "subject", "source", "agent", "session", "run", "step",
	"cause", "epoch", "seq", "severity", "capture", "aep", "time",
	"traceparent", "data",
}

// coreOf returns the named core attribute, or coreNone. The switch compiles to
// a search by length and value, without hashing.
func coreOf(name string) core {
	switch name {
	case "id":
		return coreID
	case "type":
		return coreType
	case "subject":
		return coreSubject
	case "source":
		return coreSource
	case "agent":
		return coreAgent
	case "session":
		return coreSession
	case "run":
		return coreRun
	case "step":
		return coreStep
	case "cause":
		return coreCause
	case "epoch":
		return coreEpoch
	case "seq":
		return coreSeq
	case "severity":
		return coreSeverity
	case "capture":
		return coreCapture
	case "aep":
		return coreAEP
	case "time":
		return coreTime
	case "traceparent":
		return coreTraceparent
	case "data":
		return coreData
	}
	return coreNone
}

// fewAttrs is how many extension attributes are compared one by one. More of
// them get an index, so that neither the check for duplicates (R114) nor a
// lookup is slow for an event with 100,000 members.
const fewAttrs = 16

// hashSeed is random per process, so clients cannot craft colliding names.
var hashSeed = maphash.MakeSeed()

func hashName(name string) uint64 { return maphash.String(hashSeed, name) }

// nameIndex is an open-addressing hash table from names to attribute indexes.
// It is at most half full.
type nameIndex struct {
	slots []uint32 // index + 1, or 0 if free; the length is a power of two
}

func newNameIndex(capacity int) *nameIndex {
	size := 4 * fewAttrs
	for size < 2*capacity {
		size *= 2
	}
	return &nameIndex{slots: make([]uint32, size)}
}

// find returns the index stored under hash for which same returns true. same
// must not retain anything.
func (x *nameIndex) find(hash uint64, same func(i int) bool) (int, bool) {
	mask := uint64(len(x.slots) - 1)
	for at := hash & mask; x.slots[at] != 0; at = (at + 1) & mask {
		if i := int(x.slots[at] - 1); same(i) {
			return i, true
		}
	}
	return 0, false
}

// insert adds an index that is not yet in the table.
func (x *nameIndex) insert(hash uint64, i int) {
	mask := uint64(len(x.slots) - 1)
	at := hash & mask
	for x.slots[at] != 0 {
		at = (at + 1) & mask
	}
	x.slots[at] = uint32(i + 1)
}
