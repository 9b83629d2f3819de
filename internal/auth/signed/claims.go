package signed

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"
)

// scopePrefix marks the scopes that are rights on a relay.
const scopePrefix = "sluice:"

// grantClaims are the claims that an issuer may send under another name.
var grantClaims = []string{"sub", "fleet", "scope", "filter", "capture", "max_connections", "events_per_second"}

// Claims is what a token says. An absent claim has its zero value.
type Claims struct {
	Issuer, ID                   string
	Audience                     []string
	IssuedAt, NotBefore, Expires time.Time

	Subject, Fleet  string
	May             []string // scopes without their prefix
	Filter          string   // JSON
	Capture         string
	MaxConnections  int
	EventsPerSecond float64
}

// members is a JSON object. Unlike a struct, it matches names exactly.
type members map[string]json.RawMessage

// find returns the member with a name or, failing that, at a dotted path. Names
// such as "https://example.com/fleet" contain dots themselves.
func (m members) find(name string) json.RawMessage {
	if value, ok := m[name]; ok {
		return value
	}
	for i, c := range name {
		var inner members
		if c == '.' && json.Unmarshal(m[name[:i]], &inner) == nil {
			return inner.find(name[i+1:])
		}
	}
	return nil
}

// claims reads all claims; names holds those that the issuer renames.
func (m members) claims(names map[string]string) (c Claims, err error) {
	read := func(name string, into any) {
		if theirs, ok := names[name]; ok {
			name = theirs
		}
		if raw := m.find(name); raw != nil && decodeClaim(raw, into) != nil {
			err = fmt.Errorf("the token's claim %q has the wrong type", name)
		}
	}
	var issued, notBefore, expires *jwt.NumericDate
	var scopes jwt.Audience // a string or an array of strings
	read("iss", &c.Issuer)
	read("jti", &c.ID)
	read("aud", (*jwt.Audience)(&c.Audience))
	read("iat", &issued)
	read("nbf", &notBefore)
	read("exp", &expires)
	read("sub", &c.Subject)
	read("fleet", &c.Fleet)
	read("scope", &scopes)
	read("filter", (*jsonText)(&c.Filter))
	read("capture", &c.Capture)
	read("max_connections", &c.MaxConnections)
	read("events_per_second", &c.EventsPerSecond)
	c.IssuedAt, c.NotBefore, c.Expires = issued.Time(), notBefore.Time(), expires.Time()
	for scope := range strings.FieldsSeq(strings.Join(scopes, " ")) {
		if right, ok := strings.CutPrefix(scope, scopePrefix); ok {
			c.May = append(c.May, right)
		}
	}
	return c, err
}

// decodeClaim also accepts a value inside a string, because some providers can
// only issue strings.
func decodeClaim(raw json.RawMessage, into any) error {
	err := json.Unmarshal(raw, into)
	var text string
	if err != nil && json.Unmarshal(raw, &text) == nil {
		return json.Unmarshal([]byte(text), into)
	}
	return err
}

// jsonText is the text of a JSON object.
type jsonText string

// UnmarshalJSON implements json.Unmarshaler.
func (t *jsonText) UnmarshalJSON(raw []byte) error {
	if raw[0] != '{' {
		return errors.New("not an object")
	}
	*t = jsonText(raw)
	return nil
}

func (c *Claims) encode() ([]byte, error) {
	scopes := make([]string, len(c.May))
	for i, right := range c.May {
		scopes[i] = scopePrefix + right
	}
	registered := jwt.Claims{
		Issuer: c.Issuer, Subject: c.Subject, Audience: c.Audience, ID: c.ID, IssuedAt: jwt.NewNumericDate(c.IssuedAt),
		NotBefore: jwt.NewNumericDate(c.NotBefore), Expiry: jwt.NewNumericDate(c.Expires),
	}
	return json.Marshal(struct {
		jwt.Claims
		Fleet           string          `json:"fleet,omitempty"`
		Scope           string          `json:"scope"`
		Filter          json.RawMessage `json:"filter,omitempty"`
		Capture         string          `json:"capture,omitempty"`
		MaxConnections  int             `json:"max_connections,omitempty"`
		EventsPerSecond float64         `json:"events_per_second,omitempty"`
	}{registered, c.Fleet, strings.Join(scopes, " "), json.RawMessage(c.Filter), c.Capture, c.MaxConnections, c.EventsPerSecond})
}
