package signed

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"
)

// Covers R613.
func TestKeyFileLoadsWholeOrNotAtAll(t *testing.T) {
	f := func(name, text string, want int) {
		t.Helper()
		if l, err := parseKeys([]byte(text)); len(l.keys) != want || (err != nil) != (want == 0) {
			t.Errorf("%s: got %d keys (%v), want %d", name, len(l.keys), err, want)
		}
	}
	_, public, _ := GenerateKey()
	one := string(public)
	f("comments", "old\n"+one+"# -----BEGIN PUBLIC KEY-----\n"+one, 2)
	f("PEM from Windows", "\ufeff"+strings.ReplaceAll(one+one, "\n", "\r\n"), 2)
	f("key set from Windows", "\ufeff"+keySet(testKey("a")), 1)
	f("cut off", one+one[:50], 0)
	f("indented", one+"  "+one, 0)
	f("joined without a line break", one+strings.TrimSpace(one)+one, 0)
	wide := "\xff\xfe" + strings.Join(strings.Split(one, ""), "\x00") + "\x00"
	f("UTF-16", wide, 1)
	f("UTF-16 after UTF-8", one+wide, 2)
	f("UTF-8 after UTF-16", wide+one, 2)
}

// Covers R909.
func TestOnlyNeededMembersOfAKeyCount(t *testing.T) {
	k := testKey("a")
	public := strings.TrimSuffix(string(must(k.Public().MarshalJSON())), "}")
	f := func(more string, wantKeys int, wantSkipped string) {
		t.Helper()
		s := trust(IssuerSpec{Keys: keyFile(t, `{"keys":[`+public+","+more+`}]}`)})
		var skipped []string
		for range 2 { // a reason is reported once
			for _, change := range s.Poll(epoch) {
				skipped = append(skipped, change.Skipped...)
			}
			settle(s[DefaultName][0], epoch)
		}
		_, err := s.Verify(sign(k, ""), epoch)
		if (err == nil) != (wantKeys == 1) || len(skipped) != min(len(wantSkipped), 1) || !strings.Contains(fmt.Sprint(skipped), wantSkipped) {
			t.Errorf("%s: %v, skipped %q", more, err, skipped)
		}
	}
	for _, flaw := range []string{`"x5c":["AAAA"]`, `"x5c":"!"`, `"x5t":"!"`, `"x5t#S256":"AA"`, `"x5u":"%"`, `"kid":7`, `"n":"!"`, `"d":""`} {
		f(flaw, 1, "")
	}
	f(`"use":"enc"`, 0, "")
	f(`"use":["enc"]`, 0, `key 1 (kid "a")`)
	f(`"x":"!"`, 0, `key 1 (kid "a")`)
	f(`"kty":"oct"`, 0, "kty")
	f(`"kty":"RSA","n":"`+strings.Repeat("z", 172)+`","e":"AQAB"`, 0, "2048 bits")

	if l, _ := parseKeys([]byte(`{"keys":[1` + strings.Repeat(",1", maxSkipped) + `]}`)); len(l.skipped) != maxSkipped {
		t.Errorf("%d reasons", len(l.skipped))
	}
	if _, err := parseKeys([]byte(`{"keys":[` + string(must(k.MarshalJSON())) + `]}`)); !errors.Is(err, errPrivateKey) {
		t.Errorf("a private key: %v", err)
	}
}

// Covers R908.
func TestEd25519IsEdDSA(t *testing.T) {
	f := func(keyAlgorithm, tokenAlgorithm, signer, want string) {
		t.Helper()
		k, encode := testKey("a"), base64.RawURLEncoding.EncodeToString
		text := encode([]byte(`{"alg":"`+tokenAlgorithm+`"}`)) + "." + strings.Split(sign(k, ""), ".")[1]
		text += "." + encode(ed25519.Sign(testKey(signer).Key.(ed25519.PrivateKey), []byte(text)))
		k.Algorithm = keyAlgorithm
		wantVerdict(t, trust(IssuerSpec{Keys: keyFile(t, keySet(k))}), text, want)
	}
	for _, keyAlgorithm := range []string{"", "EdDSA", "Ed25519"} {
		f(keyAlgorithm, "Ed25519", "a", "blue")
		f(keyAlgorithm, "EdDSA", "a", "blue")
		f(keyAlgorithm, "Ed25519", "b", "signature")
		f(keyAlgorithm, "ES256", "a", "signature")
	}
}
