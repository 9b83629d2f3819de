package signed

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"

	"github.com/go-jose/go-jose/v4"

	"github.com/sluice-relay/sluice/internal/lib/textfile"
)

const (
	maxKeys    = 100
	maxSkipped = 10 // reasons kept for the log
	minRSABits = 2048
)

var (
	errKeyType    = fmt.Errorf("no Ed25519, ECDSA or RSA (%d bits or more) signature key found", minRSABits)
	errPrivateKey = errors.New("this is a private key; give the relay only the public key")
)

// key is a public key. Immutable.
type key struct {
	public     crypto.PublicKey
	id         string // empty: tried for any key ID
	algorithm  string // empty: any that fits the key
	thumbprint string // RFC 7638
}

// loaded is what a key file or key set holds. Immutable.
type loaded struct {
	keys    []key
	skipped []string // why some signature keys are unusable
}

func newKey(jwk jose.JSONWebKey) (key, error) {
	if algorithmOf(jwk.Key) == "" {
		return key{}, errKeyType
	}
	sum, err := jwk.Thumbprint(crypto.SHA256)
	return key{jwk.Key, jwk.KeyID, jwk.Algorithm, base64.RawURLEncoding.EncodeToString(sum)}, err
}

// algorithmOf returns a public key's usual algorithm, or "" if it is unusable.
func algorithmOf(public crypto.PublicKey) jose.SignatureAlgorithm {
	switch k := public.(type) {
	case ed25519.PublicKey:
		return jose.EdDSA
	case *ecdsa.PublicKey:
		return map[int]jose.SignatureAlgorithm{256: jose.ES256, 384: jose.ES384, 521: jose.ES512}[k.Params().BitSize]
	case *rsa.PublicKey:
		if k.N.BitLen() >= minRSABits {
			return jose.RS256
		}
	}
	return ""
}

// parseKeys reads a JSON Web Key Set, or PEM public keys and certificates.
func parseKeys(text []byte) (l loaded, err error) {
	decoded := textfile.Decode(text)
	if bytes.HasPrefix(bytes.TrimSpace(decoded), []byte("{")) {
		l, err = parseKeySet(decoded)
	} else {
		l.keys, err = parsePEM(textfile.DecodePEM(text))
	}
	if len(l.keys) > maxKeys {
		return loaded{}, fmt.Errorf("more than %d keys (fixed limit)", maxKeys)
	}
	return l, err
}

// parseKeySet skips keys of other types and uses (RFC 7517 section 5). A set
// may end up empty: that is how an issuer withdraws its last key.
func parseKeySet(text []byte) (l loaded, err error) {
	var set struct{ Keys []json.RawMessage }
	if json.Unmarshal(text, &set) != nil || set.Keys == nil {
		return l, errors.New(`not a JSON Web Key Set with a "keys" array; for OpenID Connect, use the provider's jwks_uri, or leave keys out`)
	}
	for n, raw := range set.Keys {
		var m members
		_ = json.Unmarshal(raw, &m) // anything else has no key type
		if use := m.text("use"); use != "" && use != "sig" {
			continue
		}
		switch k, err := parseKey(m); {
		case err == nil:
			l.keys = append(l.keys, k)
		case errors.Is(err, errPrivateKey):
			return loaded{}, err
		case len(l.skipped) < maxSkipped:
			l.skipped = append(l.skipped, fmt.Sprintf("key %d (kid %.64q): %.200s", n+1, m.text("kid"), err))
		}
	}
	return l, nil
}

// keyMembers lists the members that make up each type of key, including those
// that show a private one.
var keyMembers = map[string][]string{"RSA": {"n", "e", "d", "p", "q"}, "EC": {"crv", "x", "y", "d"}, "OKP": {"crv", "x", "d"}}

// parseKey gives go-jose only the members that are needed, because it refuses a
// key for a flaw in any member, such as a certificate (R909).
func parseKey(m members) (key, error) {
	names := keyMembers[m.text("kty")]
	if names == nil {
		return key{}, errors.New("its type (kty) is not RSA, EC or OKP")
	}
	needed := members{}
	for _, name := range append([]string{"kty", "use", "alg"}, names...) {
		if value := m[name]; value != nil && string(value) != `""` {
			needed[name] = value
		}
	}
	text, _ := json.Marshal(needed) // the values are valid JSON
	var jwk jose.JSONWebKey
	if err := jwk.UnmarshalJSON(text); err != nil {
		return key{}, err
	}
	if _, private := jwk.Key.(crypto.Signer); private {
		return key{}, errPrivateKey
	}
	jwk.KeyID = m.text("kid")
	return newKey(jwk)
}

// ed25519Algorithm is RFC 9864's name for EdDSA on the one curve that the relay
// supports. go-jose does not know it.
const ed25519Algorithm = "Ed25519"

func canonicalAlgorithm(name string) string {
	if name == ed25519Algorithm {
		return string(jose.EdDSA)
	}
	return name
}

// signed reports whether k made a signature.
func (k key) signed(jws *jose.JSONWebSignature) bool {
	algorithm, verifier := jws.Signatures[0].Header.Algorithm, k.public
	if k.algorithm != "" && canonicalAlgorithm(k.algorithm) != canonicalAlgorithm(algorithm) {
		return false
	}
	if public, ok := k.public.(ed25519.PublicKey); ok && algorithm == ed25519Algorithm {
		verifier = ed25519Verifier(public)
	}
	_, err := jws.Verify(verifier)
	return err == nil
}

type ed25519Verifier ed25519.PublicKey

// VerifyPayload implements jose.OpaqueVerifier.
func (v ed25519Verifier) VerifyPayload(payload, signature []byte, _ jose.SignatureAlgorithm) error {
	if !ed25519.Verify(ed25519.PublicKey(v), payload, signature) {
		return errSignature
	}
	return nil
}

// pemBegin matches the start of a block, also of one that pem.Decode silently skips.
var pemBegin = regexp.MustCompile(`(?m)^\s*-----BEGIN `)

func parsePEM(text []byte) (keys []key, err error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		public, err := publicKeyOf(block)
		if err != nil {
			return nil, err
		}
		k, err := newKey(jose.JSONWebKey{Key: public})
		if err != nil {
			return nil, err
		}
		keys = append(keys, k)
	}
	if len(keys) < len(pemBegin.FindAllIndex(text, len(keys)+1)) {
		return nil, errors.New("a PEM block is incomplete or damaged; its BEGIN and END markers must each start a line")
	}
	if len(keys) == 0 {
		return nil, errors.New("neither PEM public keys nor a JSON Web Key Set")
	}
	return keys, nil
}

func publicKeyOf(block *pem.Block) (crypto.PublicKey, error) {
	switch block.Type {
	case "PUBLIC KEY":
		return x509.ParsePKIXPublicKey(block.Bytes)
	case "RSA PUBLIC KEY":
		return x509.ParsePKCS1PublicKey(block.Bytes)
	case "CERTIFICATE":
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		return cert.PublicKey, nil
	case "PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY":
		return nil, errPrivateKey
	}
	return nil, errKeyType
}
