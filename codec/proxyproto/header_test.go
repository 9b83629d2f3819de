package proxyproto

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
)

const (
	v4Body = "\xc0\x00\x02\x01\xc6\x33\x64\x01\x30\x39\x01\xbb"
	v6Addr = "\x20\x01\x0d\xb8\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01"
)

// valid has headers and their sources.
var valid = map[string]string{
	"PROXY TCP4 192.0.2.1 198.51.100.1 12345 443\r\n":   "192.0.2.1:12345",
	"PROXY TCP6 2001:db8::1 2001:db8::2 65535 443\r\n":  "[2001:db8::1]:65535",
	"PROXY TCP6 ::ffff:192.0.2.1 ::1 1 443\r\n":         "192.0.2.1:1",
	"PROXY UNKNOWN\r\n":                                 "",
	"PROXY UNKNOWN " + strings.Repeat("x", 91) + "\r\n": "",

	binaryStart + "\x21\x11\x00\x0c" + v4Body:                               "192.0.2.1:12345",
	binaryStart + "\x21\x11\x00\x11" + v4Body + "\x04\x00\x02ab":            "192.0.2.1:12345", // with a field
	binaryStart + "\x21\x21\x00\x24" + v6Addr + v6Addr + "\x00\x50\x01\xbb": "[2001:db8::1]:80",
	binaryStart + "\x20\x00\x00\x00":                                        "", // LOCAL
	binaryStart + "\x20\x11\x00\x0c" + v4Body:                               "", // LOCAL ignores addresses
	binaryStart + "\x21\x00\x00\x00":                                        "", // UNSPEC
	binaryStart + "\x21\x31\x00\xd8" + strings.Repeat("\x00", 216):          "", // a Unix socket
}

// R950
func TestValidHeadersCutAtEveryByte(t *testing.T) {
	for header, text := range valid {
		for cut := range len(header) {
			if _, n, err := Parse([]byte(header[:cut])); n != 0 || err != nil {
				t.Errorf("%q: length %d, error %v", header[:cut], n, err)
			}
		}
		want, _ := netip.ParseAddrPort(text)
		if got, n, err := Parse([]byte(header + "GET / HTTP/1.1\r\n")); got != want || n != len(header) || err != nil {
			t.Errorf("%q: %v, length %d, error %v", header, got, n, err)
		}
	}
}

// R950
func TestInvalidHeaders(t *testing.T) {
	f := func(input string, want error) {
		t.Helper()
		if source, n, err := Parse([]byte(input)); !errors.Is(err, want) || n != 0 || source.IsValid() {
			t.Errorf("%q: %v, length %d, error %v; want %v", input, source, n, err, want)
		}
	}
	f("G", ErrMissing)
	f("POST", ErrMissing)
	f("\x16\x03\x01", ErrMissing)
	f("\r\n\r\nGET", ErrMissing)
	f("PROXY \n", ErrMalformed)
	f("PROXY \r\n", ErrMalformed)
	f("PROXY TCP4 192.0.2.1 198.51.100.1 1 443\n", ErrMalformed)
	f("PROXY TCP4 192.0.2.1 198.51.100.1 1\r\n", ErrMalformed)
	f("PROXY TCP4  192.0.2.1 198.51.100.1 1 443\r\n", ErrMalformed)
	f("PROXY TCP4 192.0.2.1 198.51.100.1 65536 443\r\n", ErrMalformed)
	f("PROXY TCP4 192.0.2.01 198.51.100.1 1 443\r\n", ErrMalformed)
	f("PROXY TCP4 192.0.2.1 ::1 1 443\r\n", ErrMalformed)
	f("PROXY TCP6 192.0.2.1 ::1 1 443\r\n", ErrMalformed)
	f("PROXY TCP6 fe80::1%eth0 ::1 1 443\r\n", ErrMalformed)
	f("PROXY UDP4 192.0.2.1 198.51.100.1 1 443\r\n", ErrMalformed)
	f("PROXY UNKNOWN "+strings.Repeat("x", 92)+"\r\n", ErrTooLong)
	f(binaryStart+"\x11\x11\x00\x0c", ErrMalformed) // version 1
	f(binaryStart+"\x22\x11\x00\x0c", ErrMalformed) // command
	f(binaryStart+"\x21\x41\x00\x0c", ErrMalformed) // family
	f(binaryStart+"\x21\x13\x00\x0c", ErrMalformed) // transport
	f(binaryStart+"\x21\x21\x00\x0c", ErrMalformed) // too short for IPv6
	f(binaryStart+"\x21\x11\xff\xff", ErrTooLong)
}

func FuzzParse(f *testing.F) {
	for header := range valid {
		f.Add([]byte(header+"rest"), 10)
	}
	f.Fuzz(func(t *testing.T, input []byte, cut int) {
		source, n, err := Parse(input)
		if n > min(len(input), MaxBytes) || n == 0 && (source.IsValid() || err == nil && len(input) >= MaxBytes) {
			t.Fatalf("%v, length %d, error %v", source, n, err)
		}
		// A prefix is incomplete, or gives the same.
		prefix := input[:min(max(cut, 0), len(input))]
		if s, m, e := Parse(prefix); (m > 0 || e != nil || n > 0 && len(prefix) >= n) && (s != source || m != n || e != err) {
			t.Errorf("%q gives %v, %d, %v; the whole %v, %d, %v", prefix, s, m, e, source, n, err)
		}
	})
}
