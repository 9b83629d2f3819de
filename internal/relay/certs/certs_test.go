package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/watch"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

var ca = testcert.NewCA()

func issue(days int, name string) testcert.Pair {
	return ca.Issue(time.Now().AddDate(0, 0, days), name)
}

func logTo(b *relaytest.LogBuffer) *slog.Logger { return slog.New(slog.NewTextHandler(b, nil)) }

// Covers R963.
func TestBadFilesKeepThePreviousCertificate(t *testing.T) {
	var log relaytest.LogBuffer
	dir, w := t.TempDir(), &watch.Watcher{Log: logTo(&log)}
	cert, key := issue(30, "old.test").Write(dir)
	files, err := WatchFiles(w, cert, key)
	if err != nil {
		t.Fatal(err)
	}
	f := func(p testcert.Pair, served, cause string) {
		t.Helper()
		before := len(log.String())
		p.Write(dir)
		w.Poll()
		w.Poll()
		got, _ := files.GetCertificate(nil)
		if logged := log.String()[before:]; got.Leaf.DNSNames[0] != served || files.Held()[0].Name != served || !strings.Contains(logged, cause) {
			t.Errorf("serves %v and logs %q, want %s and %q", got.Leaf.DNSNames, logged, served, cause)
		}
		if failing := w.Failing()["certificate"]; failing != (served == "old.test") {
			t.Errorf("%s: failing is %v", cause, failing)
		}
	}
	next := issue(60, "new.test")
	chain := slices.Concat(next.CertPEM, ca.PEM)
	f(testcert.Pair{CertPEM: chain, KeyPEM: issue(1, "x").KeyPEM}, "old.test", "does not match")
	f(testcert.Pair{CertPEM: chain[:len(chain)-100], KeyPEM: next.KeyPEM}, "old.test", "incomplete")
	f(testcert.Pair{KeyPEM: next.KeyPEM}, "old.test", "certificate input")
	f(testcert.Pair{CertPEM: chain}, "old.test", "key input")
	f(issue(-1, "new.test"), "old.test", "expired at")
	f(testcert.Pair{CertPEM: chain, KeyPEM: next.KeyPEM}, "new.test", "reloaded")
}

// Covers R963.
func TestFilesAsPeopleSaveThem(t *testing.T) {
	p := issue(30, "a.test")
	cert, key := string(p.CertPEM), string(p.KeyPEM)
	f := func(cert, key, want string) {
		t.Helper()
		err := CheckFiles(testcert.Pair{CertPEM: []byte(cert), KeyPEM: []byte(key)}.Write(t.TempDir()))
		if got := fmt.Sprint(err); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	utf16 := func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" }
	f("\uFEFF"+cert+"\uFEFF"+string(ca.PEM), "\uFEFF"+key, "<nil>")
	f(strings.ReplaceAll(cert, "\n", "\r\n"), strings.ReplaceAll(key, "\n", "\r\n"), "<nil>")
	f(cert, strings.ReplaceAll(key, "\n", "\r"), "end in CR")
	f(utf16(cert), key, "<nil>")
	f(cert, utf16(key), "<nil>")
	for _, chain := range []string{utf16(cert) + string(ca.PEM), cert + utf16(string(ca.PEM))} {
		if pair, err := parsePair([]byte(chain), p.KeyPEM); err != nil || len(pair.Certificate) != 2 {
			t.Errorf("a chain in two encodings: %v, or it lacks its second certificate", err)
		}
	}
	f(cert+string(ca.PEM[:40])+"\x00\x00\x00\x00"+string(ca.PEM[44:]), key, "damaged")
	f(string(p.TLS().Certificate[0]), key, "the certificate is binary")
	f(cert, "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n", "passphrase")
	f(cert, "-----BEGIN EC PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nAAAA\n-----END EC PRIVATE KEY-----\n", "passphrase")
	f(string(ca.PEM)+cert, key, "must come first")
	f(key, cert, "switched")
}

// Covers R963.
func TestKeyThatCannotSignAHandshakeIsRefused(t *testing.T) {
	for _, key := range []crypto.PublicKey{
		&ecdsa.PublicKey{Curve: elliptic.P224()},
		&rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), 511), E: 65537},
	} {
		if err := checkKey(key); !errors.Is(err, errWeakKey) {
			t.Errorf("%T: %v", key, err)
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P224(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if err := CheckFiles(ca.IssueFor(key, time.Now().Add(time.Hour), "a.test").Write(t.TempDir())); !errors.Is(err, errWeakKey) {
		t.Errorf("got %v", err)
	}
}

// Covers R963.
func TestExpiredCertificateStartsWithAWarning(t *testing.T) {
	var log relaytest.LogBuffer
	p := issue(-1, "old.test")
	both, _ := testcert.Pair{CertPEM: slices.Concat(p.KeyPEM, p.CertPEM)}.Write(t.TempDir())
	if _, err := WatchFiles(&watch.Watcher{Log: logTo(&log)}, both, both); err != nil || !strings.Contains(log.String(), "expired at") {
		t.Errorf("%v, log %s", err, log.String())
	}
}

// Covers R963.
func TestCertificateWithoutAHostIsServedWithAWarning(t *testing.T) {
	f := func(want int, names ...string) {
		t.Helper()
		var log relaytest.LogBuffer
		cert, key := ca.Issue(time.Now().Add(time.Hour), names...).Write(t.TempDir())
		_, err := WatchFiles(&watch.Watcher{Log: logTo(&log)}, cert, key)
		doubts := FileDoubts(cert, key)
		if err != nil || strings.Count(log.String(), "no subjectAltName") != want || len(doubts) != want {
			t.Errorf("%q: %v, doubts %q, log %s", names, err, doubts, log.String())
		}
	}
	f(1)
	f(0, "a.test")
	f(0, "127.0.0.1")
}
