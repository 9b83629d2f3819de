package webpush

import (
	"crypto/ecdh"
	"errors"
	"testing"
)

// The values of RFC 8291, section 5.
const (
	rfcPlaintext = "When I grow up, I want to be a watermelon"
	rfcReceiver  = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"
	rfcAuth      = "BTBZMqHH6r4Tts7J_aSIgg"
	rfcSender    = "yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw"
	rfcBody      = "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27ml" +
		"mlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A_yl95bQpu6cVPT" +
		"pK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN"
)

// Covers R2215.
func TestExampleOfRFC8291(t *testing.T) {
	r, err := ParseRecipient(rfcReceiver, rfcAuth)
	if err != nil {
		t.Fatal(err)
	}
	sender, err := ecdh.P256().NewPrivateKey(decode(rfcSender))
	if err != nil {
		t.Fatal(err)
	}
	body, err := r.encrypt([]byte(rfcPlaintext), 0, sender, decode(rfcBody)[:saltBytes])
	if got := encode(body); err != nil || got != rfcBody {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestSizesOfBodies(t *testing.T) {
	r, _ := ParseRecipient(rfcReceiver, rfcAuth+"==")
	size := func(n int) int {
		body, err := r.Encrypt(make([]byte, n))
		if err != nil {
			t.Fatal(n, err)
		}
		return len(body)
	}
	if size(0) != size(padTo-1) || size(MaxPlaintextBytes) > 3070 {
		t.Errorf("the sizes are %d, %d and %d", size(0), size(padTo-1), size(MaxPlaintextBytes))
	}
	if _, err := r.Encrypt(make([]byte, MaxPlaintextBytes+1)); !errors.Is(err, ErrTooLong) {
		t.Errorf("a long message gets %v", err)
	}
}

func TestInvalidKeysAreNamed(t *testing.T) {
	for _, bad := range []string{"", "!", "AAAA", encode(make([]byte, 32)), encode(make([]byte, 65))} {
		_, public := ParseRecipient(bad, rfcAuth)
		_, auth := ParseRecipient(rfcReceiver, bad)
		_, signing := ParseSigner(bad)
		if !errors.Is(public, ErrPublicKey) || !errors.Is(auth, ErrAuthSecret) || !errors.Is(signing, ErrSigningKey) {
			t.Errorf("%q: %v; %v; %v", bad, public, auth, signing)
		}
	}
}
