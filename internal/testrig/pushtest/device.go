package pushtest

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

var (
	base64URL   = base64.RawURLEncoding
	vapidHeader = regexp.MustCompile(`^vapid t=([\w-]+\.([\w-]+))\.([\w-]{86}), k=([\w-]+)$`)
)

// Message is what a browser has decrypted, and what its push service has seen.
type Message struct {
	Title, Body, Tag, Fragment string
	Count                      int

	Plaintext, Contact, Urgency, Topic string
	TTL                                time.Duration
}

// Device is a browser's subscription. Any goroutine.
type Device struct {
	Endpoint, P256DH, Auth, Key string

	tb      testing.TB
	origin  string
	private *ecdh.PrivateKey
	auth    []byte
	signing *ecdsa.PrivateKey

	mu       sync.Mutex
	messages []Message
	answer   http.HandlerFunc
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newDevice(tb testing.TB, origin, path string) *Device {
	d := &Device{
		Endpoint: origin + path, tb: tb, origin: origin, auth: []byte(rand.Text()[:16]),
		private: must(ecdh.P256().GenerateKey(rand.Reader)), signing: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)),
	}
	d.P256DH = base64URL.EncodeToString(d.private.PublicKey().Bytes())
	d.Auth = base64URL.EncodeToString(d.auth)
	d.Key = base64URL.EncodeToString(must(d.signing.Bytes()))
	return d
}

// Registration returns the body of POST /devices, which the other routes take too.
func (d *Device) Registration(failed, finished bool) string {
	return fmt.Sprintf(`{"endpoint":%q,"p256dh":%q,"auth":%q,"key":%q,"failed":%t,"finished":%t}`, d.Endpoint, d.P256DH, d.Auth, d.Key, failed, finished)
}

// AnswerWith replaces the service's answer to the device's messages. nil restores the 201.
func (d *Device) AnswerWith(answer http.HandlerFunc) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.answer = answer
}

// Take returns the messages that have come since the last call, whatever the answer was.
func (d *Device) Take() []Message {
	d.mu.Lock()
	defer d.mu.Unlock()
	taken := d.messages
	d.messages = nil
	return taken
}

// Await is Take, once there is a message.
func (d *Device) Await() (taken []Message) {
	d.tb.Helper()
	poll.Until(d.tb, "a push message", func() bool {
		taken = d.Take()
		return len(taken) > 0
	})
	return taken
}

func (d *Device) receive(w http.ResponseWriter, r *http.Request, body []byte) {
	contact, authErr := d.verify(r.Header.Get("Authorization"))
	seconds, ttlErr := strconv.ParseUint(r.Header.Get("TTL"), 10, 31)
	plaintext, bodyErr := d.decrypt(r.Header.Get("Content-Encoding"), body)
	m := Message{Plaintext: string(plaintext), Contact: contact, Urgency: r.Header.Get("Urgency"), TTL: time.Duration(seconds) * time.Second}
	m.Topic = r.Header.Get("Topic")
	_, topicErr := base64URL.DecodeString(m.Topic) // as Apple's service does
	if err := errors.Join(authErr, ttlErr, topicErr, bodyErr, json.Unmarshal(plaintext, &m)); err != nil {
		d.tb.Errorf("the push service refuses a message: %v", err)
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	d.mu.Lock()
	d.messages = append(d.messages, m)
	answer := d.answer
	d.mu.Unlock()
	if answer != nil {
		answer(w, r)
		return
	}
	w.WriteHeader(http.StatusCreated)
}

// verify follows RFC 8292.
func (d *Device) verify(header string) (contact string, _ error) {
	parts := vapidHeader.FindStringSubmatch(header)
	if parts == nil || parts[4] != base64URL.EncodeToString(must(d.signing.PublicKey.Bytes())) {
		return "", fmt.Errorf("the header %q lacks the subscription's key", header)
	}
	sum, signature := sha256.Sum256([]byte(parts[1])), must(base64URL.DecodeString(parts[3]))
	if !ecdsa.Verify(&d.signing.PublicKey, sum[:], new(big.Int).SetBytes(signature[:32]), new(big.Int).SetBytes(signature[32:])) {
		return "", errors.New("the signature is wrong")
	}
	var claims struct {
		Aud, Sub string
		Exp      int64
	}
	err := json.Unmarshal(must(base64URL.DecodeString(parts[2])), &claims)
	if life := time.Until(time.Unix(claims.Exp, 0)); err != nil || claims.Aud != d.origin || life <= 0 || life > 24*time.Hour {
		return "", fmt.Errorf("the claims are %+v", claims)
	}
	return claims.Sub, nil
}

// decrypt follows the pseudocode of RFC 8291, section 3.4.
func (d *Device) decrypt(encoding string, body []byte) ([]byte, error) {
	const keyStart, keyEnd = 21, 21 + 65
	if encoding != "aes128gcm" || len(body) < keyEnd || len(body) > 4096 {
		return nil, fmt.Errorf("%d bytes in %q", len(body), encoding)
	}
	sender, err := ecdh.P256().NewPublicKey(body[keyStart:keyEnd])
	if err != nil {
		return nil, err
	}
	info := slices.Concat([]byte("WebPush: info\x00"), d.private.PublicKey().Bytes(), sender.Bytes(), []byte{1})
	prk := mac(body[:16], mac(mac(d.auth, must(d.private.ECDH(sender))), info))
	cek, nonce := mac(prk, []byte("Content-Encoding: aes128gcm\x00\x01")), mac(prk, []byte("Content-Encoding: nonce\x00\x01"))
	record, err := must(cipher.NewGCM(must(aes.NewCipher(cek[:16])))).Open(nil, nonce[:12], body[keyEnd:], nil)
	plaintext, isLast := bytes.CutSuffix(bytes.TrimRight(record, "\x00"), []byte{2})
	if err == nil && !isLast {
		err = errors.New("the record is not the last")
	}
	return plaintext, err
}

func mac(key, text []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(text)
	return h.Sum(nil)
}
