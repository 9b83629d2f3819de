package settings

import (
	"fmt"
	"log/slog"

	"github.com/sluice-relay/sluice/internal/auth"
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

// IsShort reports whether there is a text, and it is too short for a public relay's token.
func (s Secret) IsShort() bool { return s.IsSet() && auth.IsShort(*s.text) }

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

// Credential binds a secret that the relay presents to another server. That server
// has chosen it and checks it, so no text is refused.
func Credential(p *Secret) Value {
	return Value{
		Format: func() string { return p.String() },
		Parse:  func(s string) error { *p = NewSecret(s); return nil },
		doubt:  auth.CheckLiteral,
	}
}

// Token binds a secret that protects some of the relay's routes. A relay that
// has one cannot be operated without a token (R681), and a public relay
// refuses a short one (R4772).
func Token(p *Secret) Value {
	v := Credential(p)
	v.doubt, v.refuse = nil, auth.CheckLiteral
	v.role, v.isSet = routeToken, func() bool { return p.IsSet() }
	v.token = p
	return v
}
