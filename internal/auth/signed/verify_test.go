package signed

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
)

var epoch = time.Unix(1000, 0)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func testKey(id string) jose.JSONWebKey {
	return jose.JSONWebKey{KeyID: id, Algorithm: "EdDSA", Key: ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32s", id))}
}

func keySet(keys ...jose.JSONWebKey) string {
	text := `{"keys":[{"kty":"future"},{"kty":"oct","k":"c2VjcmV0"}`
	for _, k := range keys {
		text += "," + string(must(k.Public().MarshalJSON()))
	}
	return text + "]}"
}

func keyFile(t testing.TB, text string) string {
	path := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func trust(spec IssuerSpec) Issuers { return Issuers{}.Replace([]*Issuer{must(NewIssuer(spec, ""))}) }

// sign returns a valid token with some claims replaced; "-" removes one.
func sign(k jose.JSONWebKey, changes string) string {
	claims := map[string]any{"iss": "sluice", "aud": "sluice", "exp": 9000, "iat": 900, "jti": "j", "fleet": "blue", "scope": "openid sluice:observe"}
	decoder := json.NewDecoder(strings.NewReader("{" + changes + "}"))
	decoder.UseNumber()
	must(0, decoder.Decode(&claims))
	maps.DeleteFunc(claims, func(_ string, v any) bool { return v == "-" })
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(k.Algorithm), Key: k}, nil))
	return must(must(signer.Sign(must(json.Marshal(claims)))).CompactSerialize())
}

// wantVerdict wants a text in a token's grant, or in the reason for refusing it.
func wantVerdict(t *testing.T, s Issuers, text, want string) {
	t.Helper()
	token, err := s.Verify(text, epoch)
	got := fmt.Sprint(err)
	if err == nil {
		got = fmt.Sprintf("%s %v %s %d", token.Fleet, token.May, token.Filter, token.MaxConnections)
	}
	if !strings.Contains(got, want) {
		_, claims, _ := parse(text)
		t.Errorf("%.80s: got %q, want %q", claims, got, want)
	}
}

// Covers R611, R612 and R614.
func TestClaims(t *testing.T) {
	k := testKey("a")
	path, spec := keyFile(t, keySet(k)), IssuerSpec{}
	f := func(changes, want string) {
		t.Helper()
		spec.Keys = path
		wantVerdict(t, trust(spec), sign(k, changes), want)
	}
	f(`"aud":["x","sluice"],"exp":971,"nbf":1030,"FLEET":"red"`, "blue [observe]")
	f(`"exp":970`, "expired")
	f(`"exp":"-"`, "no expiry")
	f(`"nbf":1031`, "not valid yet")
	f(`"iat":1031`, "not valid yet")
	f(`"aud":"-"`, "audience")
	f(`"iss":"x"`, "issuer (iss)")
	f(`"fleet":"-"`, "no fleet")
	f(`"fleet":true`, "wrong type")
	f(`"scope":"observe"`, "no scope")
	f(`"filter":{"agent":"a"},"max_connections":2`, `{"agent":"a"} 2`)
	f(`"filter":"{\"agent\":\"a\"}","max_connections":"2"`, `{"agent":"a"} 2`)
	f(`"filter":""`, "wrong type")
	f(`"filter":null`, "wrong type")
	f(`"capture":""`, "wrong type")
	f(`"capture":null`, "wrong type")
	f(`"pad":"`+strings.Repeat("x", MaxTokenBytes)+`"`, "longer than")

	spec = IssuerSpec{Claims: map[string]string{"fleet": "https://a.example/org.name", "scope": "realm_access.roles"}}
	f(`"https://a.example/org":{"name":"red"},"realm_access":{"roles":["x","sluice:control"]}`, "red [control]")
	f(``, "no fleet")

	spec = IssuerSpec{Claims: map[string]string{"filter": "app.relay.filter"}}
	f(`"app":{"relay":null}`, "blue [observe]  0")
	f(`"app":{"relay":"{\"filter\":{\"agent\":\"a\"}}"}`, `{"agent":"a"}`)
	f(`"app":{},"app.relay":{"filter":{"agent":"a"}}`, `{"agent":"a"}`)
	f(`"app":1,"app.relay":{"filter":{"agent":"a"}}`, `{"agent":"a"}`)
	f(`"app":{"relay":[{"filter":{"agent":"a"}}]}`, "wrong type")

	spec = IssuerSpec{Fleet: "red", May: []string{"observe"}}
	f(`"fleet":"-","scope":"sluice:operate sluice:observe"`, "red [observe]")
	f(``, "may not sign")

	spec = IssuerSpec{RevokedIDs: []string{"gone"}, RevokedBefore: time.Unix(900, 0)}
	f(``, "blue")
	f(`"jti":"gone"`, "revoked")
	f(`"iat":899`, "revoked")
	f(`"iat":"-"`, "revoked")
}

// Covers R610.
func TestOnlyTheIssuersKeysVerify(t *testing.T) {
	ed, r := testKey("a"), must(rsa.GenerateKey(rand.Reader, 2048))
	keys := []jose.JSONWebKey{ed, {Algorithm: "RS256", Key: r}, {Algorithm: "ES256", Key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}}
	s := trust(IssuerSpec{Keys: keyFile(t, keySet(keys...))})
	s["other"] = trust(IssuerSpec{Issuer: "other", Keys: keyFile(t, keySet(testKey("b")))})["other"]
	for _, k := range keys {
		if _, err := s.Verify(sign(k, ""), epoch); err != nil {
			t.Errorf("%s: %v", k.Algorithm, err)
		}
	}
	parts, public := strings.Split(sign(ed, ""), "."), ed.Key.(crypto.Signer).Public().(ed25519.PublicKey)
	for name, token := range map[string]string{
		"other issuer's key": sign(testKey("b"), ""),
		"other algorithm":    sign(jose.JSONWebKey{Algorithm: "PS256", Key: r}, ""),
		"HMAC":               sign(jose.JSONWebKey{Algorithm: "HS256", Key: []byte(public)}, ""),
		"unsigned":           "eyJhbGciOiJub25lIn0." + parts[1] + ".",
		"edited":             parts[0] + "." + strings.Split(sign(ed, `"fleet":"red"`), ".")[1] + "." + parts[2],
	} {
		if _, err := s.Verify(token, epoch); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestBadIssuers(t *testing.T) {
	private, public, _ := GenerateKey()
	good := keyFile(t, string(public))
	for want, spec := range map[string]IssuerSpec{
		"keys is missing": {},
		"private key":     {Keys: keyFile(t, string(private))},
		"neither PEM":     {Keys: keyFile(t, "")},
		"jwks_uri":        {Keys: keyFile(t, `{"issuer":"x"}`)},
		"regular file":    {Keys: t.TempDir()},
		"https://":        {Keys: "ftp://localhost/keys"},
		"skew":            {Keys: good, Skew: "1h"},
		"may is empty":    {Keys: good, May: []string{}},
		"the claims are":  {Keys: good, Claims: map[string]string{"exp": "x"}},
	} {
		if _, err := NewIssuer(spec, ""); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzVerify(f *testing.F) {
	k := testKey("a")
	s := trust(IssuerSpec{Keys: keyFile(f, keySet(k))})
	f.Add(sign(k, `"filter":{}`))
	f.Add(keySet(k))
	f.Fuzz(func(t *testing.T, text string) {
		if l, _ := parseKeys([]byte(text)); len(l.keys) > maxKeys || len(l.skipped) > maxSkipped {
			t.Errorf("%d keys, %d skipped", len(l.keys), len(l.skipped))
		}
		if token, err := s.Verify(text, epoch); err == nil && (token.Fleet != "blue" || token.Filter != "{}") {
			t.Errorf("accepted %+v", token)
		}
	})
}
