package aep

import "unsafe"

// TextBytes estimates the memory of a string's bytes, as the allocator rounds it.
func TextBytes(s string) int { return (len(s) + len(s)/8 + 15) &^ 15 }

// TextsBytes estimates the memory of a slice of strings and of their bytes.
func TextsBytes(texts []string) int {
	bytes := cap(texts) * int(unsafe.Sizeof(""))
	for _, s := range texts {
		bytes += TextBytes(s)
	}
	return bytes
}

// Size estimates the filter's memory in bytes, and how many keys the largest set of
// Candidates has.
func (f *Filter) Size() (bytes, keys int) {
	bytes = int(unsafe.Sizeof(*f)) + cap(f.predicates)*int(unsafe.Sizeof(predicate{})) +
		TextsBytes(f.sessions) + TextBytes(f.canonical)
	for i := range f.predicates {
		p := &f.predicates[i]
		bytes += TextBytes(p.name) + TextsBytes(p.texts) + TextsBytes(p.prefixes) + TextsBytes(p.large) + 8*cap(p.numbers)
		keys = max(keys, 1, len(p.texts)+len(p.prefixes)+len(p.large)+len(p.numbers))
	}
	return bytes, keys
}

// SizeBytes estimates the memory of the hello's texts. h may be nil.
func (h *Hello) SizeBytes() int64 {
	if h == nil {
		return 0
	}
	return int64(cap(h.Identity) + cap(h.Control) + cap(h.Emits) + TextBytes(h.Agent) + TextBytes(h.Instance) +
		TextsBytes(h.Accepts) + TextsBytes(h.Sessions))
}
