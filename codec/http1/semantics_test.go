package http1

import "testing"

func TestListsAndAuthorization(t *testing.T) {
	f := func(fields string, lists, agree bool) {
		t.Helper()
		var p Parser
		if _, _, _, err := p.Feed(NewScratch(), []byte("GET / HTTP/1.0\r\n"+fields+"\r\n\r\n")); err != nil {
			t.Fatal(err)
		}
		_, ok := p.Head().Authorization()
		if got := p.Head().Lists("Accept", "a/b"); got != lists || ok != agree {
			t.Errorf("%q: Lists %v, Authorization ok %v", fields, got, ok)
		}
	}
	f("Accept: x/y\r\naccept: , A/B ; q=1", true, true)
	f("Accept: a/bc", false, true)
	f("Authorization: a\r\nAUTHORIZATION:  a ", false, true)
	f("Authorization: Bearer\r\nAuthorization: Bearer a", false, false)
	f("Authorization: Bearer a\r\nAuthorization: Bearer a\r\nAuthorization: bearer\tA", false, false)
	f("Authorization: Basic a\r\nAuthorization: Bearer a\r\nAuthorization: Basic b", false, true)
}
