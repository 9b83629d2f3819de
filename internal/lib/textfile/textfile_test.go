package textfile

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestOnlyAMarkChangesTheBytes(t *testing.T) {
	for content, want := range map[string]string{
		"":                         "",
		"a":                        "a",
		"a\x00\xe9\xff":            "a\x00\xe9\xff",
		"\uFEFFé\r\n":              "é\r\n",
		"\uFEFF\xe9":               "\xe9",
		"\xff\xfe\xe9\x00\n\x00":   "é\n",
		"\xfe\xff\xd8\x3d\xde\x00": "😀",
		"\xff\xfea\x00b":           "a\uFFFD",
	} {
		read, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(content))))
		if got := Decode([]byte(content)); string(got) != want || string(read) != want || err != nil {
			t.Errorf("%q: decoded %q, read %q (%v), want %q", content, got, read, err, want)
		}
	}
}

func TestPEMMayMixEncodings(t *testing.T) {
	for content, want := range map[string]string{
		"a\n\xff\xfeb\x00\n\x00\xfe\xff\x00c\x00\n\uFEFFd\n": "a\nb\nc\nd\n",
		"\xff\xfea\x00\n\x00b\n":                             "a\nb\n",
		"a\x00\x00b":                                         "a\x00\x00b",
	} {
		if got := DecodePEM([]byte(content)); string(got) != want {
			t.Errorf("%q: got %q, want %q", content, got, want)
		}
	}
}
