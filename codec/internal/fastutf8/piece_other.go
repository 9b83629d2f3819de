//go:build !amd64

package fastutf8

import "unicode/utf8"

func validPiece(b []byte) bool { return utf8.Valid(b) }
