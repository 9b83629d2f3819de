package client

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

// movedRelay redirects the first request, and refuses a later one without a token.
type movedRelay struct {
	status int
	to     string
	tokens []string
}

func (m *movedRelay) RoundTrip(req *http.Request) (*http.Response, error) {
	token := req.Header.Get("Authorization")
	m.tokens = append(m.tokens, token)
	resp := &http.Response{StatusCode: http.StatusNotFound, Header: http.Header{}, Body: io.NopCloser(strings.NewReader("")), Request: req}
	switch {
	case len(m.tokens) == 1, req.URL.Path == "/loop":
		resp.StatusCode = m.status
		resp.Header.Set("Location", m.to)
	case token == "":
		resp.StatusCode = http.StatusUnauthorized
	}
	return resp, nil
}

// R2905, for requests and for WebSockets.
func TestTokenStaysAtItsOrigin(t *testing.T) {
	f := func(from, to string, keepsToken bool) {
		t.Helper()
		for _, socket := range []bool{false, true} {
			moved := &movedRelay{status: http.StatusTemporaryRedirect, to: to}
			err := askMoved(t, from, moved, http.MethodGet, socket)
			if len(moved.tokens) != 2 || (moved.tokens[1] != "") != keepsToken {
				t.Errorf("%s to %s: tokens %q", from, to, moved.tokens)
			}
			if text := err.Error(); !strings.Contains(text, "redirected to "+to) || strings.Contains(text, "not get the token") == keepsToken {
				t.Errorf("%s to %s: %v", from, to, err)
			}
		}
	}
	f("https://relay.test", "https://relay.test/new", true)
	f("https://relay.test", "https://relay.test:443/new", true)
	f("http://relay.test", "https://relay.test/new", true)
	f("https://relay.test", "http://relay.test/new", false)
	f("https://relay.test", "http://relay.test:443/new", false)
	f("https://relay.test", "https://relay.test:8443/new", false)
	f("http://relay.test:8787", "https://relay.test/new", false)
	f("https://relay.test", "https://sub.relay.test/new", false)
	f("https://relay.test", "https://other.test/new", false)
}

// R2905: a DELETE that turned into a GET would seem to succeed.
func TestRedirectsThatAreNotFollowed(t *testing.T) {
	f := func(method, to string, requests int) {
		t.Helper()
		moved := &movedRelay{status: http.StatusMovedPermanently, to: to}
		err := askMoved(t, "https://relay.test", moved, method, false)
		if len(moved.tokens) != requests || !strings.HasSuffix(err.Error(), "redirected to "+to+", which is not followed") {
			t.Errorf("%s: %d requests, %v", method, len(moved.tokens), err)
		}
	}
	f(http.MethodDelete, "/new", 1)
	f(http.MethodGet, "/loop", 10)
}

// askMoved returns the error of one request with a token.
func askMoved(t *testing.T, address string, moved *movedRelay, method string, socket bool) error {
	t.Helper()
	r, err := New(address, "secret")
	if err != nil {
		t.Fatal(err)
	}
	r.HTTP.Transport = moved
	if socket {
		_, err := r.DialSocket(t.Context())
		return err
	}
	req, err := r.Request(t.Context(), method, "/sessions", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := r.HTTP.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	return AnswerError(resp, nil, r.AEPAdvice())
}
