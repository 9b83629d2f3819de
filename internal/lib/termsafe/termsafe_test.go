package termsafe

import "testing"

func TestPrintable(t *testing.T) {
	for text, want := range map[string]string{
		"":             "",
		"café":         "café",
		"\x1b[2J\n":    "?[2J?",
		"a\u202eb\xff": "a?b?",
		"123456789":    "12345678",
		"1234567é":     "1234567",
	} {
		if got := Printable(text, 8); got != want {
			t.Errorf("Printable(%q) = %q, want %q", text, got, want)
		}
	}
}
