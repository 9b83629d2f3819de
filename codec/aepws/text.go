package aepws

import "unsafe"

// borrow returns p as a string without copying. It is valid until p changes.
func borrow(p []byte) string { return unsafe.String(unsafe.SliceData(p), len(p)) }

// isVisible reports whether p is non-empty visible ASCII and len(p) <= most
// (B20, B32).
func isVisible[T string | []byte](p T, most int) bool {
	if len(p) == 0 || len(p) > most {
		return false
	}
	for i := 0; i < len(p); i++ {
		if p[i] <= ' ' || p[i] > '~' {
			return false
		}
	}
	return true
}
