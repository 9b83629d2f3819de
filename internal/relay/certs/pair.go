package certs

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/internal/lib/textfile"
)

var (
	errCutShort  = errors.New("a PEM block is damaged or incomplete")
	errEncrypted = errors.New(`the key has a passphrase: remove it with "openssl pkey -in OLD -out NEW"`)
	errOrder     = errors.New("the key's own certificate must come first in the chain")
	errWeakKey   = errors.New("the key is too short for TLS: use ECDSA with P-256, or RSA with 2048 bits")
)

// parsePair is tls.X509KeyPair with errors that name the cause. That function
// would also skip a damaged block, and so serve a chain without its
// intermediates, and accept a key with which every handshake fails.
func parsePair(certPEM, keyPEM []byte) (*tls.Certificate, error) {
	certPEM, err := pemText("certificate", certPEM)
	if err != nil {
		return nil, err
	}
	if keyPEM, err = pemText("key", keyPEM); err != nil {
		return nil, err
	}
	var blocks []*pem.Block
	for block, rest := pem.Decode(certPEM); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block)
	}
	if len(blocks) < bytes.Count(certPEM, pemBegin) {
		return nil, errCutShort
	}
	cert, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, explain(err, blocks, keyPEM)
	}
	return &cert, checkKey(cert.Leaf.PublicKey)
}

var pemBegin = []byte("-----BEGIN")

// pemText decodes a file, and refuses the forms that package pem cannot read.
func pemText(what string, text []byte) ([]byte, error) {
	text = textfile.DecodePEM(text)
	const sequence = "\x30" // the first byte of DER
	if bytes.HasPrefix(text, []byte(sequence)) && !bytes.Contains(text, pemBegin) {
		return nil, fmt.Errorf("the %s is binary, such as DER or PKCS #12: convert it to PEM", what)
	}
	if bytes.Contains(text, []byte("\r-----END")) {
		return nil, fmt.Errorf("the lines of the %s end in CR: use LF or CRLF", what)
	}
	return text, nil
}

// explain returns the cause of err, an error of tls.X509KeyPair, or else err.
func explain(err error, chain []*pem.Block, keyPEM []byte) error {
	if bytes.Contains(keyPEM, []byte("BEGIN ENCRYPTED")) || bytes.Contains(keyPEM, []byte("4,ENCRYPTED")) {
		return errEncrypted
	}
	for _, block := range chain {
		if _, err := tls.X509KeyPair(pem.EncodeToMemory(block), keyPEM); err == nil {
			return errOrder
		}
	}
	return err
}

// checkKey refuses the keys that crypto/tls parses but never signs with.
func checkKey(public crypto.PublicKey) error {
	switch key := public.(type) {
	case *rsa.PublicKey:
		if key.N.BitLen() < 1024 {
			return errWeakKey
		}
	case *ecdsa.PublicKey:
		if key.Params().BitSize < 256 {
			return errWeakKey
		}
	}
	return nil
}
