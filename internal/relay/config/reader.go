package config

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// VariableError says which variable is wrong and why.
type VariableError struct {
	Env string // name of the variable
	Err error
}

// Error implements error with one line: the variable and what is wrong.
func (e *VariableError) Error() string { return e.Env + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *VariableError) Unwrap() error { return e.Err }

// Causes that a caller may tell apart.
var (
	ErrNotNumber = errors.New("not a plain decimal integer")
	ErrRange     = units.ErrRange
	ErrHost      = errors.New("not an IP address or host name")
	ErrChoice    = errors.New("not one of the known values")
	ErrPath      = errors.New("not a usable path")
	ErrAdmin     = errors.New("not host:port or off")
	ErrDuration  = units.ErrDuration
	ErrSize      = units.ErrSize
)

// reader reads variables one by one and keeps the first error.
type reader struct {
	lookup func(string) (string, bool)
	preset map[string]string // defaults for unset variables
	given  []string          // variables taken from preset
	links  []string          // the variables skipped as service links
	err    error
}

// fail keeps err for the variable unless an earlier one failed.
func (r *reader) fail(env string, err error) {
	if r.err == nil {
		r.err = &VariableError{Env: env, Err: err}
	}
}

// text returns the value of a variable, or the preset's when it is unset or
// empty, which are the same (R11). Every token is cleaned here.
func (r *reader) text(env string) string {
	s, _ := r.lookup(env)
	switch {
	case strings.HasSuffix(env, "_TOKEN"), strings.HasSuffix(env, "_PASSWORD"):
		secret, err := auth.CleanSecret(s)
		if err != nil {
			r.fail(env, err)
		}
		return secret
	case isServiceLink(env, s):
		r.links = append(r.links, env)
	case s != "":
		return s
	}
	s = r.preset[env]
	if s != "" && !slices.Contains(r.given, env) {
		r.given = append(r.given, env)
	}
	return s
}

// isServiceLink reports whether a variable is one that Kubernetes sets for each
// Service in the namespace: NAME_PORT=tcp://10.96.12.7:8787. Its other forms
// (NAME_SERVICE_HOST, NAME_PORT_8787_TCP and so on) match no setting.
func isServiceLink(env, value string) bool {
	scheme, addr, _ := strings.Cut(value, "://")
	if !strings.HasSuffix(env, "_PORT") || !slices.Contains([]string{"tcp", "udp", "sctp"}, scheme) {
		return false
	}
	_, err := netip.ParseAddrPort(addr)
	return err == nil
}

// number reads a plain decimal integer from least to most.
func (r *reader) number(env string, unset, least, most int) int {
	return int(r.integer(env, int64(unset), int64(least), int64(most)))
}

func (r *reader) integer(env string, unset, least, most int64) int64 {
	return bounded(r, env, unset, least, most, parseInteger, func(n int64) string { return strconv.FormatInt(n, 10) })
}

// parseInteger accepts digits only: no sign, space, prefix or underscore.
func parseInteger(s string) (int64, error) {
	n, err := strconv.ParseUint(s, 10, 63)
	switch {
	case errors.Is(err, strconv.ErrSyntax):
		return 0, ErrNotNumber
	case err != nil:
		return 0, ErrRange
	}
	return int64(n), nil
}

// bytes reads a size that has only a lower bound.
func (r *reader) bytes(env string, unset, least int64) int64 {
	return r.size(env, unset, least, math.MaxInt64)
}

// size reads a size; a bare number is in bytes.
func (r *reader) size(env string, unset, least, most int64) int64 {
	return bounded(r, env, unset, least, most, units.ParseSize, units.FormatSize)
}

// duration reads a duration; a bare number is in seconds.
func (r *reader) duration(env string, unset, least, most time.Duration) time.Duration {
	parse := func(s string) (time.Duration, error) { return units.ParseDuration(s, time.Second) }
	return bounded(r, env, unset, least, most, parse, units.FormatDuration)
}

// millis reads a duration; a bare number is in milliseconds. A finer value is
// an error, because these settings are printed and sent as integers.
func (r *reader) millis(env string, unset, least, most time.Duration) time.Duration {
	parse := func(s string) (time.Duration, error) {
		d, err := units.ParseDuration(s, time.Millisecond)
		if d%time.Millisecond != 0 {
			return 0, errors.New("not a whole number of milliseconds")
		}
		return d, err
	}
	return bounded(r, env, unset, least, most, parse, units.FormatDuration)
}

// bounded reads a value from least to most. format writes a bound in an error.
func bounded[T ~int64](r *reader, env string, unset, least, most T, parse func(string) (T, error), format func(T) string) T {
	s := r.text(env)
	if s == "" {
		return unset
	}
	n, err := parse(s)
	switch {
	case errors.Is(err, ErrRange), n > most:
		r.fail(env, fmt.Errorf("%s is %w: at most %s", quote(s), ErrRange, format(most)))
	case err != nil:
		r.fail(env, fmt.Errorf("%s is %w", quote(s), err))
	case n < least:
		r.fail(env, fmt.Errorf("%s is %w: at least %s", quote(s), ErrRange, format(least)))
	}
	return n
}

// choice reads one of a few words, without regard to case. The first is the
// default.
func (r *reader) choice(env string, words ...string) string {
	s := r.text(env)
	if s == "" {
		return words[0]
	}
	word := strings.ToLower(s)
	if !slices.Contains(words, word) {
		r.fail(env, choiceError(s, words))
	}
	return word
}

func choiceError(word string, words []string) error {
	return fmt.Errorf("%s is %w: %s", quote(word), ErrChoice, strings.Join(words, ", "))
}

// origins reads the list of allowed web origins (R38).
func (r *reader) origins(env string) ([]string, bool) {
	list, anyOrigin, err := auth.ParseOrigins(r.text(env))
	if err != nil {
		r.fail(env, err)
	}
	return list, anyOrigin
}

func (r *reader) proxies(env string) []string {
	list, err := limit.ParseProxies(r.text(env))
	if err != nil {
		r.fail(env, err)
	}
	return list
}

func (r *reader) path(env string) string {
	s := r.text(env)
	if why := unusablePath(s, maxPathBytes); s != "" && why != "" {
		r.fail(env, fmt.Errorf("%s is %w: %s", quote(s), ErrPath, why))
	}
	return s
}

const (
	maxPathBytes     = 4095 // PATH_MAX less its NUL, limits.h(0p)
	maxUnixPathBytes = 107  // sun_path less its NUL, unix(7)
)

// unusablePath says what is wrong with a path, "" if nothing is. It has to fit
// on one line of --print-config and of a log.
func unusablePath(path string, mostBytes int) string {
	switch {
	case len(path) > mostBytes:
		return fmt.Sprintf("longer than %d bytes (fixed limit)", mostBytes)
	case !utf8.ValidString(path) || strings.ContainsFunc(path, unicode.IsControl):
		return "it contains control characters or is not UTF-8"
	}
	return ""
}

// admin reads host:port, or the word off, for which it returns "". The host is
// an IP address, in brackets when it is IPv6, a host name, or empty for every
// interface.
func (r *reader) admin(env, unset string) string {
	s := r.text(env)
	switch {
	case s == "":
		return unset
	case strings.EqualFold(s, adminOff):
		return ""
	}
	host, port, err := net.SplitHostPort(s)
	if err == nil && host != "" {
		_, err = bindHost(host)
	}
	if err == nil && !validPort(port) {
		err = ErrRange
	}
	if err != nil {
		r.fail(env, fmt.Errorf("%s is %w", quote(s), ErrAdmin))
		return ""
	}
	return s
}

// adminOff is the value of SLUICE_ADMIN for no admin listener.
const adminOff = "off"

// validPort reports whether s is 0 to 65535 in plain decimal.
func validPort(s string) bool {
	if s == "" || strings.Trim(s, "0123456789") != "" {
		return false
	}
	_, err := strconv.ParseUint(s, 10, 16)
	return err == nil
}

// host reads a bind address: that of a Unix socket, or what [bindHost] reads.
func (r *reader) host(env string) string {
	s := r.text(env)
	if s == "" {
		return ""
	}
	if path, unix := strings.CutPrefix(s, unixPrefix); unix {
		why := unusablePath(path, maxUnixPathBytes)
		if why == "" && (!strings.HasPrefix(path, "/") || strings.HasSuffix(path, "/")) {
			why = "a Unix socket needs the absolute path of a file, as in unix:/run/sluice/socket"
		}
		if why != "" {
			r.fail(env, fmt.Errorf("%s is %w: %s", quote(s), ErrPath, why))
		}
		return s
	}
	host, err := bindHost(s)
	if err != nil {
		hint := ""
		if _, err := netip.ParseAddrPort(s); err == nil || strings.Count(s, ":") == 1 {
			hint = ": the port belongs in " + EnvPort
		}
		r.fail(env, fmt.Errorf("%s is %w%s", quote(s), err, hint))
	}
	return host
}

// bindHost reads an IP address, in or without brackets when it is IPv6, or a
// host name. It comes back without brackets.
func bindHost(s string) (string, error) {
	inner, bracketed := strings.CutPrefix(s, "[")
	if bracketed {
		inner, bracketed = strings.CutSuffix(inner, "]")
	}
	addr, err := netip.ParseAddr(inner)
	switch {
	case strings.ContainsFunc(s, func(c rune) bool { return c <= ' ' || c >= 0x7f }):
		// Invalid, although ParseAddr accepts such characters in a zone.
	case err == nil && (!bracketed || addr.Is6()) && (bracketed || inner == s):
		return addr.String(), nil
	case err != nil && inner == s && validName(s):
		return s, nil
	}
	return "", ErrHost
}

// validName reports whether s is a host name: labels of letters, digits,
// hyphens and underscores, at most 253 bytes (RFC 1123 section 2.1). A numeric
// last label is rejected as a mistyped IPv4 address.
func validName(s string) bool {
	s = strings.TrimSuffix(s, ".")
	if s == "" || len(s) > 253 {
		return false
	}
	digits := false
	for label := range strings.SplitSeq(s, ".") {
		if label == "" || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}
		digits = true
		for _, c := range []byte(label) {
			digit := c >= '0' && c <= '9'
			letter := c|0x20 >= 'a' && c|0x20 <= 'z'
			if !digit && !letter && c != '-' && c != '_' {
				return false
			}
			digits = digits && digit
		}
	}
	return !digits
}

// quote quotes and truncates a value, so that an error stays one short line.
func quote(s string) string {
	const most = 64
	if len(s) > most {
		s = s[:most] + "..."
	}
	return strconv.Quote(s)
}
