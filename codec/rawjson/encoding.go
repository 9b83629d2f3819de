package rawjson

import "bytes"

// ForeignEncoding returns the name of the UTF-16 or UTF-32 encoding that the
// first four bytes of a text show, as iconv spells it, or "". Without a byte order
// mark it recognises only UTF-16 that starts with two Latin characters.
func ForeignEncoding(text []byte) string {
	switch m := string(text[:min(len(text), 4)]); {
	case m == "\xff\xfe\x00\x00", m == "\x00\x00\xfe\xff":
		return "UTF-32"
	case len(m) >= 2 && (m[:2] == "\xff\xfe" || m[:2] == "\xfe\xff"):
		return "UTF-16"
	case len(m) < 4:
	case m[0] != 0 && m[1] == 0 && m[2] != 0 && m[3] == 0:
		return "UTF-16LE"
	case m[0] == 0 && m[1] != 0 && m[2] == 0 && m[3] != 0:
		return "UTF-16BE"
	}
	return ""
}

// EncodingFault returns why a text cannot be JSON if its encoding or a byte order
// mark is the cause, or "". Editors show neither, so an error must name them.
func EncodingFault(text []byte) string {
	if name := ForeignEncoding(text); name != "" {
		return name + " instead of UTF-8"
	}
	if bytes.HasPrefix(text, []byte("\uFEFF")) {
		return ByteOrderMarkFault
	}
	return ""
}

// ByteOrderMarkFault is the [EncodingFault] of UTF-8 with a byte order mark.
const ByteOrderMarkFault = "unexpected byte order mark (BOM)"
