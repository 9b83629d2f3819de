//go:build linux

package load

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
)

// The record layer of TLS 1.3 (RFC 8446, section 5).
const (
	recordHead    = 5
	maxSealed     = 1<<14 + 256
	contentAlert  = 21
	contentData   = 23
	nonceBytes    = 12
	aes128KeySize = 16
)

var errRecord = errors.New("TLS record too long or without a type (RFC 8446, 5.2)")

// records decrypts what a server sends with TLS_AES_128_GCM_SHA256, straight from
// one shared buffer into another. A tls.Conn copies every byte twice more, through
// a growing buffer of its own; for a fleet, that was a third of the client's CPU.
// It supports no key update, which no measured server sends.
type records struct {
	secret  []byte // the server's, until start
	aead    cipher.AEAD
	iv      [nonceBytes]byte
	nonce   [nonceBytes]byte
	seq     uint64
	partial []byte // the beginning of a record
}

// Write implements tls.Config.KeyLogWriter.
func (r *records) Write(line []byte) (_ int, err error) {
	if f := bytes.Fields(line); len(f) == 3 && string(f[0]) == "SERVER_TRAFFIC_SECRET_0" {
		r.secret, err = hex.DecodeString(string(f[2]))
	}
	return len(line), err
}

// start derives the keys (RFC 8446, section 7.3).
func (r *records) start() error {
	expand := func(label string, n byte) ([]byte, error) {
		label = "tls13 " + label
		return hkdf.Expand(sha256.New, r.secret, string([]byte{0, n, byte(len(label))})+label+"\x00", int(n))
	}
	key, keyErr := expand("key", aes128KeySize)
	iv, ivErr := expand("iv", nonceBytes)
	block, err := aes.NewCipher(key)
	if err := errors.Join(keyErr, ivErr, err); err != nil {
		return err
	}
	r.iv, r.secret = [nonceBytes]byte(iv), nil
	r.aead, err = cipher.NewGCM(block)
	return err
}

// open decrypts the whole records of in into buf, which is at least as long, and
// keeps the rest as partial. Session tickets are dropped. An alert is io.EOF.
func (r *records) open(buf, in []byte) (n int, err error) {
	for len(in) >= recordHead {
		end := recordHead + int(binary.BigEndian.Uint16(in[3:]))
		if end > recordHead+maxSealed {
			return n, errRecord
		} else if end > len(in) {
			break
		}
		r.nonce = r.iv
		binary.BigEndian.PutUint64(r.nonce[4:], binary.BigEndian.Uint64(r.iv[4:])^r.seq)
		r.seq++
		text, err := r.aead.Open(buf[n:n], r.nonce[:], in[recordHead:end], in[:recordHead])
		if err != nil {
			return n, err
		}
		switch text = bytes.TrimRight(text, "\x00"); {
		case len(text) == 0:
			return n, errRecord
		case text[len(text)-1] == contentData:
			n += len(text) - 1
		case text[len(text)-1] == contentAlert:
			return n, io.EOF
		}
		in = in[end:]
	}
	r.partial = append(r.partial[:0], in...)
	return n, nil
}
