package aep

import "slices"

// Sessions have keys as events do (keys.go), so the same indexes select both.

// rowKeys are the hashes of RowAttributes. They differ from those of the events'
// attributes of the same names, which may have other values.
var rowKeys = func() (keys [len(RowAttributes)]uint64) {
	for i, name := range RowAttributes {
		keys[i] = nameKey("row " + name)
	}
	return keys
}()

// AppendKeys appends the keys of a session's name and common attributes to dst. If
// [Filter.MatchCommon] holds, each of the filter's Candidates has one of them.
func (c Common) AppendKeys(dst []uint64, session string) []uint64 {
	dst = append(dst, textKey(coreKeys[coreSession], session))
	for len(c) > 0 {
		name, v, size := c.first()
		dst = append(dst, valueKey(nameKey(name), v))
		if name == "type" {
			dst = appendPrefixKeys(dst, v.text)
		}
		c = c[size:]
	}
	return dst
}

// AppendKeys appends a key for each value to dst.
func (v RowValues) AppendKeys(dst []uint64) []uint64 {
	for i, value := range v {
		dst = append(dst, textKey(rowKeys[i], value))
	}
	return dst
}

// Candidates returns the sets of keys that f and events, which may be nil, require of a
// session. If both match it, each set has a key of its Common or of its RowValues. The
// result is nil if they test nothing. The caller owns it.
func (f *RowFilter) Candidates(events *Filter) (sets [][]uint64) {
	if events != nil {
		sets = events.Candidates()
	}
	for i, values := range slices.Backward(f[:]) { // a state selects least
		if values == nil {
			continue
		}
		keys := make([]uint64, len(values))
		for j, value := range values {
			keys[j] = textKey(rowKeys[i], value)
		}
		sets = append(sets, keys)
	}
	return sets
}
