package deflate

import (
	"strconv"
	"strings"
)

// Mode is the kind of compressed output that a connection can receive.
type Mode uint8

// The modes. A WebSocket can also receive what the modes before its own can.
const (
	None    Mode = iota
	Alone        // WebSocket messages, each compressed on its own
	Batches      // WebSocket messages that refer to earlier ones of their batch
	Gzip         // blocks of a gzip stream
)

const (
	extension     = "permessage-deflate"
	minWindowBits = 8
	maxWindowBits = 15
)

// Negotiate accepts the first valid permessage-deflate offer in a value of
// Sec-WebSocket-Extensions. It returns the value of the response's field, or ""
// if there is no such offer. A client that asks for a window under 32 KiB may
// send compressed messages, but its mode is None.
func Negotiate(offers []byte) (answer string, mode Mode) {
	for offer := range strings.SplitSeq(string(offers), ",") {
		name, params, _ := strings.Cut(offer, ";")
		if strings.TrimSpace(name) != extension {
			continue
		}
		if answer, mode = accept(params); answer != "" {
			return answer, mode
		}
	}
	return "", None
}

// accept answers the parameters of one offer (RFC 7692, section 7.1).
func accept(params string) (answer string, mode Mode) {
	answer, mode = extension+"; client_no_context_takeover", Batches
	if params == "" {
		return answer, mode
	}
	seen := map[string]bool{}
	for param := range strings.SplitSeq(params, ";") {
		name, value, valued := strings.Cut(param, "=")
		name = strings.TrimSpace(name)
		bits := windowBits(value)
		switch {
		case seen[name]:
			return "", None
		case name == "client_no_context_takeover" && !valued:
		case name == "client_max_window_bits" && (!valued || bits != 0):
		case name == "server_no_context_takeover" && !valued:
			answer += "; " + name
			mode = min(mode, Alone)
		case name == "server_max_window_bits" && bits != 0:
			answer += "; " + name + "=" + strconv.Itoa(bits)
			if bits < maxWindowBits {
				mode = None
			}
		default:
			return "", None
		}
		seen[name] = true
	}
	return answer, mode
}

// windowBits parses a window size, which may be quoted. It returns 0 if the
// value is invalid.
func windowBits(value string) int {
	value = strings.TrimSpace(value)
	for bits := minWindowBits; bits <= maxWindowBits; bits++ {
		if s := strconv.Itoa(bits); value == s || value == `"`+s+`"` {
			return bits
		}
	}
	return 0
}

// AcceptsGzip reports whether a value of Accept-Encoding names gzip with a
// weight above zero (RFC 9110, section 12.5.3).
func AcceptsGzip(value []byte) bool {
	for element := range strings.SplitSeq(strings.ToLower(string(value)), ",") {
		name, weight, weighted := strings.Cut(element, ";")
		if strings.TrimSpace(name) != "gzip" {
			continue
		}
		if !weighted {
			return true
		}
		q, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(weight), "q="), 64)
		return err == nil && q > 0
	}
	return false
}
