package webpush

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"time"
)

// tokenLife is half of what RFC 8292 allows, which leaves room for a wrong clock.
const tokenLife = 12 * time.Hour

var encode = base64.RawURLEncoding.EncodeToString

// Signer holds the key to which a subscription is restricted.
type Signer struct {
	key    *ecdsa.PrivateKey
	public string
}

// ParseSigner takes the member d of a JSON Web Key.
func ParseSigner(scalar string) (*Signer, error) {
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), decode(scalar))
	if err != nil {
		return nil, ErrSigningKey
	}
	point, err := key.PublicKey.Bytes()
	if err != nil {
		return nil, ErrSigningKey
	}
	return &Signer{key, encode(point)}, nil
}

// Authorization returns the value of that header. origin is the push service's, and
// contact an https or mailto URL of the sender.
func (s *Signer) Authorization(origin, contact string, now time.Time) (string, error) {
	claims, err := json.Marshal(struct {
		Audience string `json:"aud"`
		Expires  int64  `json:"exp"`
		Subject  string `json:"sub"`
	}{origin, now.Add(tokenLife).Unix(), contact})
	if err != nil {
		return "", err
	}
	signed := encode([]byte(`{"alg":"ES256","typ":"JWT"}`)) + "." + encode(claims)
	sum := sha256.Sum256([]byte(signed))
	first, second, err := ecdsa.Sign(rand.Reader, s.key, sum[:])
	if err != nil {
		return "", err
	}
	var signature [64]byte // RFC 7518, section 3.4
	first.FillBytes(signature[:32])
	second.FillBytes(signature[32:])
	return "vapid t=" + signed + "." + encode(signature[:]) + ", k=" + s.public, nil
}
