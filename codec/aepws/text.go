package aepws

import "unsafe"

// borrow returns p as a string that shares its bytes. It lives no longer than
// p stays as it is.
func borrow(p []byte) string { return unsafe.String(unsafe.SliceData(p), len(p)) }

// isVisible tells if p is 1 to most visible ASCII characters (B20, B32).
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
