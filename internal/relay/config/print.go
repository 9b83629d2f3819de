package config

import (
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"
)

// Secret is a text that no formatting shows: fmt with any verb, slog and the
// text encodings write "(set)" or "(unset)". The text is kept behind a
// pointer, so that reflection over an enclosing value prints an address at
// most. The zero value is unset.
type Secret struct {
	text *string
}

// NewSecret wraps text; an empty one is unset.
func NewSecret(text string) Secret {
	if text == "" {
		return Secret{}
	}
	return Secret{text: &text}
}

// IsSet reports whether there is a text.
func (s Secret) IsSet() bool { return s.text != nil }

// Reveal returns the text, "" when unset. The caller must not log it.
func (s Secret) Reveal() string {
	if s.text == nil {
		return ""
	}
	return *s.text
}

// String returns "(set)" or "(unset)".
func (s Secret) String() string {
	if s.IsSet() {
		return "(set)"
	}
	return "(unset)"
}

// Format implements fmt.Formatter: every verb writes [Secret.String].
func (s Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(s.String())) }

// LogValue implements slog.LogValuer.
func (s Secret) LogValue() slog.Value { return slog.StringValue(s.String()) }

// MarshalText implements encoding.TextMarshaler, and so covers JSON.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Value returns the setting's value in c as it would be written in the
// environment, with secrets masked.
func (v Variable) Value(c *Config) string {
	switch value := v.get(c).(type) {
	case []string:
		return strings.Join(value, ",")
	case bool:
		return either(value, "1", "0")
	default:
		return fmt.Sprint(value)
	}
}

func either(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}

// seconds formats d as "620s" rather than "10m20s".
func seconds(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) + "s" }

// orOff returns n in decimal, or "off" if it equals none.
func orOff[T int | int64](n, none T) string {
	if n == none {
		return gcOff
	}
	return strconv.FormatInt(int64(n), 10)
}

// String returns one NAME=value line per variable, secrets masked. Apart
// from those the lines give the same configuration when read back.
func (c Config) String() string {
	var b strings.Builder
	for _, v := range Variables() {
		b.WriteString(v.Env + "=" + v.Value(&c) + "\n")
	}
	return b.String()
}

// GoString returns the same as String, so that %#v shows no token either.
func (c Config) GoString() string { return c.String() }

// LogValue implements slog.LogValuer: one attribute per variable, secrets
// masked.
func (c Config) LogValue() slog.Value {
	var attrs []slog.Attr
	for _, v := range Variables() {
		attrs = append(attrs, slog.String(v.Env, v.Value(&c)))
	}
	return slog.GroupValue(attrs...)
}
