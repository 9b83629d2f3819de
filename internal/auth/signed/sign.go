package signed

import (
	"cmp"
	"crypto"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"

	"github.com/go-jose/go-jose/v4"
)

var errSigningKey = errors.New(`not a private key in PKCS #8 PEM form; make one with "sluice token key"`)

// GenerateKey returns a new Ed25519 key pair in PEM form.
func GenerateKey() (private, public []byte, err error) {
	publicKey, privateKey, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, nil, err
	}
	if private, err = x509.MarshalPKCS8PrivateKey(privateKey); err != nil {
		return nil, nil, err
	}
	if public, err = x509.MarshalPKIXPublicKey(publicKey); err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}), nil
}

// Signer makes tokens.
type Signer struct{ signer jose.Signer }

// NewSigner returns a Signer for an Ed25519, ECDSA or RSA key in PKCS #8 PEM form.
func NewSigner(private []byte) (*Signer, error) {
	block, _ := pem.Decode(private)
	if block == nil {
		return nil, errSigningKey
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	pair, ok := parsed.(crypto.Signer)
	if err != nil || !ok {
		return nil, errSigningKey
	}
	algorithm := algorithmOf(pair.Public())
	if algorithm == "" {
		return nil, errKeyType
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: pair}, new(jose.SignerOptions).WithType("JWT"))
	return &Signer{signer}, err
}

// Sign returns a token. The issuer and the audience default to [DefaultName].
func (s *Signer) Sign(c Claims) (string, error) {
	c.Issuer = cmp.Or(c.Issuer, DefaultName)
	if c.Audience == nil {
		c.Audience = []string{DefaultName}
	}
	payload, err := c.encode()
	if err != nil {
		return "", err
	}
	jws, err := s.signer.Sign(payload)
	if err != nil {
		return "", err
	}
	text, err := jws.CompactSerialize()
	if len(text) > MaxTokenBytes {
		return "", ErrTooLong
	}
	return text, err
}
