package strlist

import "slices"

// linearLimit is the length up to which a scan beats a binary search: most
// strings differ in length, which a scan sees first.
const linearLimit = 8

// Contains reports whether the sorted list has s.
func Contains(sorted []string, s string) bool {
	if len(sorted) > linearLimit {
		_, ok := slices.BinarySearch(sorted, s)
		return ok
	}
	return slices.Contains(sorted, s)
}

// WithSuffix returns a copy of list with suffix appended to each string.
func WithSuffix(list []string, suffix string) []string {
	all := slices.Clone(list)
	for i := range all {
		all[i] += suffix
	}
	return all
}
