package aep

import (
	"errors"
	"strings"
	"testing"
)

// Covers R1732.
func TestAskedChecksEveryDigest(t *testing.T) {
	const head = `{"aep":"0.1","id":"q","type":"attention.requested","time":"2026-01-01T00:00:00Z","source":"aep://host/a",` +
		`"agent":"a","session":"s","seq":0,"subject":"Bash",`
	asked := AskedIn([]byte(head + `"capture":"redacted","data":{"prompt":"rm -rf data \u003e log","kind":"permission"}}`))
	of := func(prompt string) string {
		return `"` + sha256Of(`{"kind":"permission","prompt":"`+prompt+`"}`) + `"`
	}
	published, lowered, other := of("rm -rf data > log"), of("a requests permission: Bash"), of("git log")
	many := func(n int) string { return "[" + strings.Repeat(published+",", n-1) + lowered + "]" }
	for _, member := range []string{"", "[" + published + "]", many(1), many(MaxDigests)} {
		if err := asked.Check([]byte(member)); err != nil {
			t.Errorf("%s: %v", member, err)
		}
	}
	for _, member := range []string{
		"[" + other + "]", "[" + published + "," + other + "]", "[" + other + "," + published + "]", "[" + strings.ToUpper(published) + "]",
		"null", "[]", "{}", published, "[null]", `[""]`, "[7]", many(MaxDigests + 1),
	} {
		if err := asked.Check([]byte(member)); !errors.Is(err, ErrQuestionDiffers) {
			t.Errorf("%s: %v", member, err)
		}
	}
	for _, none := range []Asked{AskedIn(nil), AskedIn([]byte(head + `"capture":"none"}`))} {
		if none.Check([]byte(`[""]`)) == nil || none.Check([]byte("["+lowered+"]")) == nil || none.Check(nil) != nil {
			t.Errorf("a question without data: %+v", none)
		}
	}
}
