package rawjson

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestEncodingFault(t *testing.T) {
	for text, want := range map[string]string{
		"\xff\xfe{\x00": "UTF-16 ", "\xfe\xff": "UTF-16 ", "{\x00}\x00": "UTF-16LE", "\x00{\x00}": "UTF-16BE",
		"\xff\xfe\x00\x00": "UTF-32", "\uFEFF{}": "byte order mark", "{}": "", "": "", "\x00\x00\x00\x00": "", "\xff": "",
	} {
		if got := EncodingFault([]byte(text)); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func FuzzEncodingFault(f *testing.F) {
	f.Add([]byte("{\x00}\x00"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if fault := EncodingFault(text); fault != "" && json.Valid(text) {
			t.Errorf("valid JSON gets %q", fault)
		}
	})
}
