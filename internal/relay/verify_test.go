package relay_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R614 and R615.
func TestSignedTokensWorkUntilRevokedOrTheirKeyIsRemoved(t *testing.T) {
	t.Parallel()
	f := fixture.StartIssuer(t, fixture.IssuerTable)
	wantRefused := func(client *fixture.Relay, reason string) {
		t.Helper()
		if res := client.Get(t, "/sessions", client.Auth()...); res.Status != 401 || !strings.Contains(string(res.Body), reason) {
			t.Errorf("got %d %s, want 401 for %q", res.Status, res.Body, reason)
		}
	}
	one, two := f.As("one"), f.As("two")
	revoked, kept := one.Stream(t, "", relaytest.StreamOptions{}), two.Stream(t, "", relaytest.StreamOptions{})
	socket := f.As("socket").Socket(t, "")

	f.Write("access.toml", fixture.IssuerTable+"revoked_ids = ['one', 'socket']\n")
	revoked.Block() // the reason
	revoked.Ended()
	socket.Refused("unauthorized")
	socket.Frame("closing")
	socket.Closes(1008)
	wantRefused(one, "revoked")
	f.As("publisher").Post(t, relaytest.Event{Session: "s"}.JSON())
	kept.Event()

	f.ReplaceKey()
	kept.Block()
	kept.Ended()
	wantRefused(two, "signature")
	f.As("publisher").Post(t, relaytest.Event{Session: "next"}.JSON())
}

// Covers R909 and R912.
func TestTroubleWithKeysIsReported(t *testing.T) {
	t.Parallel()
	f := fixture.StartIssuer(t, fixture.IssuerTable)
	await := func(keys int, failing bool) {
		t.Helper()
		f.AwaitSnapshot(t, "status of the keys", func(s *admin.Snapshot) bool {
			return len(s.Issuers) == 1 && s.Issuers[0].Keys == keys && (s.Issuers[0].Err != nil) == failing
		})
	}
	await(1, false)
	f.Write("key.pub", "damaged")
	await(1, true)
	f.Write("key.pub", `{"keys":[{"kty":"RSA","kid":"broken"}]}`)
	await(0, false)
	poll.Until(t, "a warning that names the key", func() bool {
		return strings.Contains(f.Log.String(), `level=WARN msg="ignoring an unusable signing key" issuer=sluice reason="key 1 (kid \"broken\")`)
	})
}

// Covers R900 and R903.
func TestRemovingASubjectEndsItsConnections(t *testing.T) {
	t.Parallel()
	const table = fixture.IssuerTable + "fleet = 'blue'\nmay = ['observe']\n"
	f := fixture.StartIssuer(t, table+"subjects = ['pod:*']\n")
	token, err := f.Signer.Sign(signed.Claims{Subject: "pod:1", Expires: time.Now().Add(time.Hour)})
	f.Check(err)
	pod := &fixture.Relay{Addr: f.Addr, Token: token}
	stream := pod.Stream(t, "", relaytest.StreamOptions{})
	f.Write("access.toml", table+"subjects = ['pod:2']\n")
	stream.Block() // the reason
	stream.Ended()
	fixture.WantStatusText(t, "a removed subject", pod.Get(t, "/sessions", pod.Auth()...), 401, "subject")
}

// Covers R616.
func TestUnavailableKeysAreRetryable(t *testing.T) {
	t.Parallel()
	provider := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(provider.Close)
	f := fixture.StartIssuer(t, "[[issuer]]\nkeys = '"+provider.URL+"'\n").As("one")
	if res := f.Get(t, "/sessions", f.Auth()...); res.Status != 503 || !strings.Contains(string(res.Body), "keys are not available") {
		t.Errorf("got %d %s", res.Status, res.Body)
	}
	if res := f.Get(t, "/stream?access_token="+f.Token, "Accept: text/event-stream", "Cache-Control: no-cache"); res.Status != 200 || !strings.Contains(string(res.Body), "retry:") {
		t.Errorf("EventSource got %d %s", res.Status, res.Body)
	}
}

// Covers R651.
func TestRefreshWithSignedTokenOutlivesTheOldOne(t *testing.T) {
	t.Parallel()
	f := fixture.StartIssuer(t, fixture.IssuerTable)
	old := f.As("old")
	stale, renewed := old.Socket(t, ""), old.Socket(t, "")
	renewed.Subscribe(`{"type":"subscribe"}`)
	refresh := func(token string) string { return `{"type":"refresh","token":"` + token + `"}` }
	renewed.Say(refresh(old.Token+"AA"), `{"type":"refresh"}`, refresh(f.As("new").Token), `{"type":"ping"}`)
	renewed.Refused("unauthorized")
	renewed.Refused("unauthorized")
	renewed.Frame("refreshed")
	renewed.Frame("pong")

	f.Write("access.toml", fixture.IssuerTable+"revoked_ids = ['old']\n")
	stale.Refused("unauthorized")
	f.As("publisher").Post(t, relaytest.Event{Session: "s", Type: "session.started"}.JSON())
	renewed.Frame("session.started")

	f.Write("access.toml", fixture.IssuerTable+"revoked_ids = ['old', 'new']\n")
	renewed.Refused("unauthorized")
}
