package rawjson

import "testing"

func TestQuoterEscapes(t *testing.T) {
	const in = "a\"\\/\x00\b\f\n\r\t\x7fé\xff\uFFFD<"
	f := func(q *Quoter, controls string) {
		t.Helper()
		want := `x"a\"\\/\u0000` + controls + "é\uFFFD\uFFFD<\""
		if got := q.Append([]byte("x"), in); string(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(defaultQuoter, `\u0008\u000c\n\r\t`+"\x7f")
	f(NewQuoter("\b\f\n\r\t", ""), `\b\f\n\r\t`+"\x7f")
	f(NewQuoter("", "\x7f"), `\u0008\u000c\u000a\u000d\u0009\u007f`)
}
