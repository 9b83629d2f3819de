package auth

import (
	"errors"
	"strings"
	"testing"
	"testing/iotest"
)

var alice = Invitation{URL: "https://relay.example.com", Token: "her-own-token", AdapterToken: "her-adapters-token"}

// R1320
func TestInvitationIsOneWordThatSurvivesWrapping(t *testing.T) {
	text := alice.Encode()
	if len(strings.Fields(text)) != 1 {
		t.Errorf("%q is not one word", text)
	}
	for _, pasted := range []string{
		text, byteOrderMark + " " + text + "\r\n", text[:40] + "\n  " + text[40:],
		"\n```text\n" + text + "\n```\n", "Your invitation: \"" + text + "\".", strings.ReplaceAll(text, "_", `\_`),
		"> " + text[:9] + "\n> " + text[9:40] + "\u200b" + text[40:], "It starts with " + invitationPrefix + ":\n" + text,
		text[:50] + "\n" + text, text + "\nB", text + "\nBo", text + "\nBob", text + "\nBob?\nRegards",
	} {
		if got, err := ParseInvitation(pasted); got != alice || err != nil {
			t.Errorf("%q: got %v, %v", pasted, got, err)
		}
	}
}

// R1320
func TestInvitationThatIsNotWholeIsRefused(t *testing.T) {
	f := func(text string, want error) {
		t.Helper()
		if _, err := ParseInvitation(text); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", text, err, want)
		}
	}
	f("", ErrNotInvitation)
	f(alice.Token, ErrNotInvitation)
	for text, n := alice.Encode(), len(invitationPrefix); n < len(text); n++ {
		f(text[:n], ErrInvitationDamaged)
	}
	f(Invitation{URL: alice.URL, Token: alice.Token}.Encode(), ErrInvitationDamaged)
	f(Invitation{alice.URL, "a\nb", alice.AdapterToken}.Encode(), ErrInvitationDamaged)
	for _, address := range []string{"", "relay.example.com", "ftp://a", "https://u:p@a", "https://a?b", "https://a/\u202e"} {
		f(Invitation{address, alice.Token, alice.AdapterToken}.Encode(), ErrInvitationDamaged)
	}
	long := Invitation{alice.URL + strings.Repeat("/a", MaxInvitationBytes), alice.Token, alice.AdapterToken}
	if _, err := ParseInvitation(long.Encode()); err == nil {
		t.Error("an invitation above the limit is accepted")
	}
}

// R1537
func TestClientsFileHoldsTokensOrAnInvitation(t *testing.T) {
	text := alice.Encode()
	f := func(file, want string, wantErr error) {
		t.Helper()
		tokens, err := ReadClientTokens("file", iotest.OneByteReader(strings.NewReader(file)))
		if strings.Join(tokens, " ") != want || !errors.Is(err, wantErr) {
			t.Errorf("%q: got %q, %v", file, tokens, err)
		}
	}
	f(text, text, nil)
	f(text[:40]+"\n"+text[40:], text, nil)
	f("```\n"+text+"\n```\n", text, nil)
	f("Hello Alice,\n\n"+text+"\n\nBob", text, nil)
	f(text[:40], "", ErrInvitationDamaged)
	f("# "+text+"\nplain\n", "plain", nil)
	f("# "+text, "", ErrTokenFileEmpty)
	f("plain\n"+text, "plain "+text, nil)
	f("```", "```", nil)
	f("two words", "", ErrTokenText)
}

func FuzzParseInvitation(f *testing.F) {
	f.Add(alice.Encode())
	f.Add(invitationPrefix + "e30")
	f.Fuzz(func(t *testing.T, text string) {
		first, err := ParseInvitation(text)
		if err != nil {
			return
		}
		if second, err := ParseInvitation(first.Encode()); second != first || err != nil {
			t.Errorf("%v became %v, %v", first, second, err)
		}
	})
}
