package webpush

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
)

// ContentEncoding is the value of that header for a body from [Recipient.Encrypt].
const ContentEncoding = "aes128gcm"

// MaxPlaintextBytes keeps a body below 3,070 bytes, above which Firefox on Android
// has refused messages.
const MaxPlaintextBytes = 2800

const (
	authBytes   = 16
	saltBytes   = 16
	recordBytes = 4096
	lastRecord  = 2 // the delimiter of RFC 8188, section 2
	// padTo hides the lengths of the names in a message from the push service.
	padTo = 128
)

// Errors of this package.
var (
	ErrPublicKey  = errors.New("p256dh must be an uncompressed P-256 point in base64url")
	ErrAuthSecret = fmt.Errorf("auth must be %d bytes in base64url", authBytes)
	ErrSigningKey = errors.New("key must be the 32 bytes of a private P-256 key in base64url")
	ErrTooLong    = fmt.Errorf("the message is longer than %d bytes (fixed limit)", MaxPlaintextBytes)
)

// Recipient holds the keys of a browser's subscription.
type Recipient struct {
	public *ecdh.PublicKey
	auth   []byte
}

// ParseRecipient takes the keys as PushSubscription.toJSON spells them.
func ParseRecipient(p256dh, auth string) (*Recipient, error) {
	public, err := ecdh.P256().NewPublicKey(decode(p256dh))
	if err != nil {
		return nil, ErrPublicKey
	}
	secret := decode(auth)
	if len(secret) != authBytes {
		return nil, ErrAuthSecret
	}
	return &Recipient{public, secret}, nil
}

// decode returns nil unless text is base64url, with or without padding.
func decode(text string) []byte {
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return nil
	}
	return b
}

// Encrypt returns the body of a request. plaintext is borrowed until return.
func (r *Recipient) Encrypt(plaintext []byte) ([]byte, error) {
	if len(plaintext) > MaxPlaintextBytes {
		return nil, ErrTooLong
	}
	ephemeral, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	var salt [saltBytes]byte
	_, _ = rand.Read(salt[:]) // it never fails
	return r.encrypt(plaintext, padTo-1-len(plaintext)%padTo, ephemeral, salt[:])
}

// encrypt makes one record, with padBytes zeros after its delimiter.
func (r *Recipient) encrypt(plaintext []byte, padBytes int, ephemeral *ecdh.PrivateKey, salt []byte) ([]byte, error) {
	shared, err := ephemeral.ECDH(r.public)
	if err != nil {
		return nil, err
	}
	sender := ephemeral.PublicKey().Bytes()
	aead, nonce, err := r.derive(shared, sender, salt)
	if err != nil {
		return nil, err
	}
	record := make([]byte, len(plaintext)+1+padBytes)
	copy(record, plaintext)
	record[len(plaintext)] = lastRecord

	body := append([]byte(nil), salt...)
	body = binary.BigEndian.AppendUint32(body, recordBytes)
	body = append(body, byte(len(sender)))
	body = append(body, sender...)
	return aead.Seal(body, nonce, record, nil), nil
}

// derive follows RFC 8291, section 3.4.
func (r *Recipient) derive(shared, sender, salt []byte) (aead cipher.AEAD, nonce []byte, err error) {
	keyInfo := "WebPush: info\x00" + string(r.public.Bytes()) + string(sender)
	ikm, ikmErr := hkdf.Key(sha256.New, shared, r.auth, keyInfo, sha256.Size)
	cek, cekErr := hkdf.Key(sha256.New, ikm, salt, "Content-Encoding: "+ContentEncoding+"\x00", 16)
	nonce, nonceErr := hkdf.Key(sha256.New, ikm, salt, "Content-Encoding: nonce\x00", 12)
	block, blockErr := aes.NewCipher(cek)
	if err := errors.Join(ikmErr, cekErr, nonceErr, blockErr); err != nil {
		return nil, nil, err
	}
	aead, err = cipher.NewGCM(block)
	return aead, nonce, err
}
