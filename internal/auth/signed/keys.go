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
)

const (
	maxKeys    = 100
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
func parseKeys(text []byte) ([]key, error) {
	text = bytes.TrimPrefix(text, []byte("\ufeff")) // a byte order mark
	parse := parsePEM
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		parse = parseKeySet
	}
	keys, err := parse(text)
	if len(keys) > maxKeys {
		return nil, fmt.Errorf("more than %d keys (fixed limit)", maxKeys)
	}
	return keys, err
}

// parseKeySet skips keys of other types and uses (RFC 7517 section 5). A set
// may end up empty: that is how an issuer withdraws its last key.
func parseKeySet(text []byte) (keys []key, err error) {
	var set struct{ Keys []json.RawMessage }
	if json.Unmarshal(text, &set) != nil || set.Keys == nil {
		return nil, errors.New(`not a JSON Web Key Set with a "keys" array; for OpenID Connect, use the provider's jwks_uri`)
	}
	for _, raw := range set.Keys {
		var jwk jose.JSONWebKey
		if jwk.UnmarshalJSON(raw) != nil || jwk.Use != "" && jwk.Use != "sig" {
			continue
		}
		if _, private := jwk.Key.(crypto.Signer); private {
			return nil, errPrivateKey
		}
		if k, err := newKey(jwk); err == nil {
			keys = append(keys, k)
		}
	}
	return keys, nil
}

// pemBegin matches the start of a block, also of one that pem.Decode silently skips.
var pemBegin = regexp.MustCompile(`(?m)^[\s\x{feff}]*-----BEGIN `)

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
