package fastutf8

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// Valid calls sonic only for what skipASCII leaves, if that has MinBytes.
func TestOnlyASCIIIsSkipped(t *testing.T) {
	ascii := strings.Repeat("\x7f", 3*MinBytes)
	for n := range len(ascii) {
		if left := len(skipASCII([]byte(ascii[:n]))); left >= MinBytes {
			t.Fatalf("%d of %d bytes of ASCII are left for sonic", left, n)
		}
		if Valid([]byte(ascii[:n] + "\x80" + ascii)) {
			t.Fatalf("an invalid byte at %d was skipped", n)
		}
	}
}

func TestPiecesAreBoundedAndSplitNoCharacter(t *testing.T) {
	for _, unit := range []string{"a", "é", "日", "😀", "\x80"} {
		for shift := range utf8.UTFMax {
			text := []byte(strings.Repeat("a", shift) + strings.Repeat(unit, 2*MaxBytes))
			if n := PieceEnd(text); n > MaxBytes || n < MaxBytes-utf8.UTFMax {
				t.Errorf("%q after %d: a piece of %d bytes", unit, shift, n)
			}
			if got := Valid(text); got != utf8.Valid(text) {
				t.Errorf("%q after %d: Valid is %v", unit, shift, got)
			}
			if Valid(append(text, 0xff)) {
				t.Errorf("%q after %d: the last piece was not checked", unit, shift)
			}
		}
	}
}
