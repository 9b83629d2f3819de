package testcert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"time"
)

// CA is a certificate authority.
type CA struct {
	// PEM is its own certificate.
	PEM []byte

	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewCA returns a new authority that is valid for a year.
func NewCA() *CA {
	ca := &CA{key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}
	ca.cert = &x509.Certificate{
		Subject: pkix.Name{CommonName: "Sluice test authority"}, NotAfter: time.Now().AddDate(1, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der := ca.sign(ca.cert, ca.key)
	ca.cert, ca.PEM = must(x509.ParseCertificate(der)), encode("CERTIFICATE", der)
	return ca
}

// Pool returns roots that trust the authority alone.
func (ca *CA) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(ca.cert)
	return pool
}

// Issue returns a server's or client's certificate for host names and IP
// addresses. notAfter may be up to a year in the past.
func (ca *CA) Issue(notAfter time.Time, names ...string) Pair {
	return ca.IssueFor(must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), notAfter, names...)
}

// IssueFor is Issue with a given key.
func (ca *CA) IssueFor(key *ecdsa.PrivateKey, notAfter time.Time, names ...string) Pair {
	cert := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Sluice test server"}, NotAfter: notAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			cert.IPAddresses = append(cert.IPAddresses, ip)
		} else {
			cert.DNSNames = append(cert.DNSNames, name)
		}
	}
	return Pair{encode("CERTIFICATE", ca.sign(cert, key)), encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key)))}
}

func (ca *CA) sign(cert *x509.Certificate, key *ecdsa.PrivateKey) []byte {
	cert.NotBefore = time.Now().AddDate(-1, 0, 0)
	return must(x509.CreateCertificate(rand.Reader, cert, ca.cert, key.Public(), ca.key))
}

// Pair is a certificate and its key.
type Pair struct{ CertPEM, KeyPEM []byte }

// TLS returns the pair for a tls.Config.
func (p Pair) TLS() *tls.Certificate { return new(must(tls.X509KeyPair(p.CertPEM, p.KeyPEM))) }

// Write writes cert.pem and key.pem into dir and returns their paths.
func (p Pair) Write(dir string) (cert, key string) {
	cert, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	must(0, os.WriteFile(cert, p.CertPEM, 0o600))
	must(0, os.WriteFile(key, p.KeyPEM, 0o600))
	return cert, key
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
