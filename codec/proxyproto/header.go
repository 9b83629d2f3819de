package proxyproto

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net/netip"
	"strconv"
	"strings"
)

const (
	// MaxBytes bounds a header. Version 2 allows 64 KiB; balancers send up to some
	// hundred bytes.
	MaxBytes = 4 << 10

	textBytes  = 107 // the longest header of version 1
	fixedBytes = 16  // of version 2, before the addresses

	textStart   = "PROXY "
	binaryStart = "\r\n\r\n\x00\r\nQUIT\n"
)

// Errors of Parse.
var (
	ErrMissing   = errors.New("no PROXY header")
	ErrMalformed = errors.New("malformed PROXY header")
	ErrTooLong   = errors.New("PROXY header too long")
)

// Parse reads the header at the start of p and returns its length, or 0 if p is
// only the start of one. source is the zero value if the header names no TCP
// client, as in a health check. IPv4 addresses are unmapped.
func Parse(p []byte) (source netip.AddrPort, n int, err error) {
	switch {
	case begins(p, textStart):
		source, n, err = parseText(p)
	case begins(p, binaryStart):
		source, n, err = parseBinary(p)
	default:
		err = ErrMissing
	}
	return netip.AddrPortFrom(source.Addr().Unmap(), source.Port()), n, err
}

// begins reports whether p agrees with start as far as both go.
func begins(p []byte, start string) bool {
	n := min(len(p), len(start))
	return string(p[:n]) == start[:n]
}

func parseText(p []byte) (none netip.AddrPort, n int, err error) {
	n = bytes.IndexByte(p[:min(len(p), textBytes)], '\n') + 1
	switch {
	case n == 0 && len(p) >= textBytes:
		return none, 0, ErrTooLong
	case n == 0:
		return none, 0, nil
	case p[n-2] != '\r':
		return none, 0, ErrMalformed
	}
	words := strings.Split(string(p[len(textStart):n-2]), " ")
	if words[0] == "UNKNOWN" {
		return none, n, nil
	}
	if len(words) != 5 {
		return none, 0, ErrMalformed
	}
	source, ok := parseEnd(words[0], words[1], words[3])
	if _, also := parseEnd(words[0], words[2], words[4]); !ok || !also {
		return none, 0, ErrMalformed
	}
	return source, n, nil
}

func parseEnd(family, host, port string) (end netip.AddrPort, ok bool) {
	addr, _ := netip.ParseAddr(host) // the zero value is in neither family
	number, err := strconv.ParseUint(port, 10, 16)
	inFamily := (family == "TCP4" && addr.Is4()) ||
		(family == "TCP6" && addr.Is6() && addr.Zone() == "")
	return netip.AddrPortFrom(addr, uint16(number)), inFamily && err == nil
}

// Bytes 13 and 14 of a header of version 2.
const (
	commandLocal, commandProxy = 0x20, 0x21
	tcp4, tcp6                 = 0x11, 0x21
)

func parseBinary(p []byte) (none netip.AddrPort, n int, err error) {
	if len(p) < fixedBytes {
		return none, 0, nil
	}
	command, protocol := p[12], p[13]
	n = fixedBytes + int(binary.BigEndian.Uint16(p[14:]))
	addrBytes := 0
	switch {
	case command == commandLocal:
	case command != commandProxy, protocol>>4 > 3, protocol&15 > 2:
		return none, 0, ErrMalformed
	case protocol == tcp4:
		addrBytes = 4
	case protocol == tcp6:
		addrBytes = 16
	}
	switch {
	case n > MaxBytes:
		return none, 0, ErrTooLong
	case addrBytes > 0 && n < fixedBytes+2*(addrBytes+2):
		return none, 0, ErrMalformed
	case len(p) < n:
		return none, 0, nil
	case addrBytes == 0:
		return none, n, nil
	}
	addr, _ := netip.AddrFromSlice(p[fixedBytes:][:addrBytes])
	return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(p[fixedBytes+2*addrBytes:])), n, nil
}
