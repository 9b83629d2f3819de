package aep

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/approval"
)

const askedHead = `{"aep":"0.1","id":"q","type":"attention.requested","time":"2026-01-01T00:00:00Z","source":"aep://host/a",` +
	`"agent":"a","session":"s","seq":0,`

// promptDigest returns the digest of a permission with this prompt, as a JSON string.
func promptDigest(prompt string) string {
	return `"` + sha256Of(`{"kind":"permission","prompt":"`+prompt+`"}`) + `"`
}

// askedPermission returns a question with the prompt "rm". The attributes end with a comma.
func askedPermission(attributes string) *Asked {
	q := &Asked{Kind: "permission", Options: []string{"allow", "deny", "allow-session"}, Refusal: "deny"}
	q.Published([]byte(askedHead + attributes + `"data":{"prompt":"r\u006d","kind":"permission"}}`))
	return q
}

// checkAllow checks an Allow with these members in its data. Each begins with a comma.
func checkAllow(q *Asked, members string, ceiling Ceiling) error {
	_, err := q.Check([]byte(`{"data":{"answer":{"option":"allow"}`+members+`}}`), "", ceiling)
	return err
}

// Covers R1732.
func TestAskedChecksEveryDigest(t *testing.T) {
	q := askedPermission("")
	f := func(member string, want error) {
		t.Helper()
		if err := checkAllow(q, `,"sluicedigests":`+member, NoCeiling); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", member, err, want)
		}
	}
	published, lowered, other := promptDigest("rm"), promptDigest("a requests permission"), promptDigest("git log")
	many := func(n int) string { return "[" + strings.Repeat(published+",", n-1) + published + "]" }
	f(many(1), nil)
	f(many(approval.MaxDigests), nil)
	for _, member := range []string{
		"[" + lowered + "]", "[" + published + "," + other + "]", "[" + other + "," + published + "]", "[" + strings.ToUpper(published) + "]",
		"null", "[]", "{}", published, "[null]", `[""]`, "[7]", many(approval.MaxDigests + 1),
	} {
		f(member, approval.ErrQuestionDiffers)
	}
	if err := checkAllow(q, "", NoCeiling); !errors.Is(err, approval.ErrDigestMissing) {
		t.Errorf("no digest: %v", err)
	}

	for i := range maxVersions {
		f(many(1), nil)
		q.Published(fmt.Appendf(nil, askedHead+`"data":{"kind":"permission","prompt":"%d"}}`, i))
	}
	f(many(1), approval.ErrQuestionDiffers)

	q = &Asked{Options: []string{"allow"}}
	q.Published(nil)
	q.Published([]byte(askedHead + `"capture":"none"}`))
	f(`[""]`, approval.ErrQuestionDiffers)
}

// Covers R2540.
func TestAskedTakesNoYesFromAReaderWithoutTheText(t *testing.T) {
	published := `,"sluicedigests":[` + promptDigest("rm") + `]`
	lowered := `,"sluicedigests":[` + promptDigest("a requests permission") + `]`
	f := func(capture, hiding string) {
		t.Helper()
		q := askedPermission(capture)
		q.DigestOptional = true
		for _, name := range []string{"none", "metadata", "redacted", "full"} {
			level, _ := ParseLevel(name)
			stated := `,"sluiceceiling":"` + name + `"`
			wants := map[string]error{published: nil, lowered: approval.ErrQuestionDiffers, "": nil}
			if strings.Contains(hiding, name) {
				wants[lowered] = approval.ErrTextWithheld
				wants[""] = approval.ErrTextWithheld
			}
			for digests, want := range wants {
				if err := checkAllow(q, digests+stated, NoCeiling); !errors.Is(err, want) {
					t.Errorf("%s %s, stating %s: %v, want %v", capture, digests, name, err, want)
				}
				if err := checkAllow(q, digests+`,"sluiceceiling":"full"`, CeilingAt(level)); !errors.Is(err, want) {
					t.Errorf("%s %s, known to have %s: %v, want %v", capture, digests, name, err, want)
				}
			}
			if _, err := q.Check([]byte(`{"data":{"answer":{"option":"deny"}`+lowered+stated+`}}`), "", NoCeiling); err != nil {
				t.Errorf("%s, a denial under %s: %v", capture, name, err)
			}
		}
		for _, ceiling := range []string{`""`, `"Full"`, `"all"`, `null`, `3`, `["full"]`} {
			if checkAllow(q, published+`,"sluiceceiling":`+ceiling, NoCeiling) == nil {
				t.Errorf("the ceiling %s is accepted", ceiling)
			}
		}
	}
	f(``, "none metadata redacted")
	f(`"capture":"metadata",`, "none")
	f(`"capture":"redacted",`, "none metadata")
	f(`"capture":"full",`, "none metadata redacted")
}

// Covers R4965.
func TestAskedTakesNoAllowWithAText(t *testing.T) {
	f := func(q *Asked, given, want string) {
		t.Helper()
		q.DigestOptional = true
		a, err := q.Check([]byte(`{"data":{"answer":`+given+`}}`), "", NoCeiling)
		got := a.Option + ":" + a.Text
		if err != nil {
			got = "rejected"
		}
		if got != want {
			t.Errorf("%s to %v gives %s (%v), want %s", given, q.Options, got, err, want)
		}
	}
	permission := askedPermission("")
	f(permission, `{"option":"allow","text":"only 80"}`, "rejected")
	f(permission, `{"option":"allow-session","text":"only 80"}`, "rejected")
	f(permission, `{"option":"allow","text":" "}`, "allow:")
	f(permission, `{"option":"allow-session"}`, "allow-session:")
	f(permission, `{"text":"Allow"}`, "allow:")
	f(permission, `{"text":"allow-session"}`, "deny:allow-session")
	f(permission, `{"option":"deny","text":"only 80"}`, "deny:only 80")
	choice := &Asked{Kind: "input", Options: []string{"allow", "later"}}
	f(choice, `{"option":"allow","text":"only 80"}`, "rejected")
	f(choice, `{"option":"later","text":"at noon"}`, "later:at noon")
}
