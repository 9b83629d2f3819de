package relay_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// issuerFixture is a relay that trusts one signing key.
type issuerFixture struct {
	*fixture
	t      *testing.T
	dir    string
	signer *signed.Signer
}

const issuerTable = "[[issuer]]\nkeys = 'key.pub'\n"

func startIssuerRelay(t *testing.T, access string) *issuerFixture {
	f := &issuerFixture{t: t, dir: t.TempDir()}
	f.replaceKey()
	f.fixture = startRelay(t, map[string]string{"SLUICE_ACCESS": f.write("access.toml", access)})
	return f
}

func (f *issuerFixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *issuerFixture) write(name, text string) string {
	path := filepath.Join(f.dir, name)
	f.check(os.WriteFile(path+".new", []byte(text), 0o600))
	f.check(os.Rename(path+".new", path))
	return path
}

func (f *issuerFixture) replaceKey() {
	private, public, err := signed.GenerateKey()
	f.check(err)
	f.signer, err = signed.NewSigner(private)
	f.check(err)
	f.write("key.pub", string(public))
}

// as returns the fixture with a new token.
func (f *issuerFixture) as(id string) *fixture {
	token, err := f.signer.Sign(signed.Claims{ID: id, Fleet: "blue", May: []string{"observe", "publish"}, Expires: time.Now().Add(time.Hour)})
	f.check(err)
	return &fixture{addr: f.addr, token: token}
}

// Covers R614 and R615.
func TestSignedTokensWorkUntilRevokedOrTheirKeyIsRemoved(t *testing.T) {
	t.Parallel()
	f := startIssuerRelay(t, issuerTable)
	wantRefused := func(client *fixture, reason string) {
		t.Helper()
		if res := client.get(t, "/sessions", client.auth()...); res.Status != 401 || !strings.Contains(string(res.Body), reason) {
			t.Errorf("got %d %s, want 401 for %q", res.Status, res.Body, reason)
		}
	}
	one, two := f.as("one"), f.as("two")
	revoked, kept := one.stream(t, "", relaytest.StreamOptions{}), two.stream(t, "", relaytest.StreamOptions{})
	socket := f.as("socket").socket(t, "")

	f.write("access.toml", issuerTable+"revoked_ids = ['one', 'socket']\n")
	revoked.block() // the reason
	revoked.ended()
	socket.refused("unauthorized")
	socket.frame("closing")
	socket.closes(1008)
	wantRefused(one, "revoked")
	f.as("publisher").post(t, relaytest.Event{Session: "s"}.JSON())
	kept.event()

	f.replaceKey()
	kept.block()
	kept.ended()
	wantRefused(two, "signature")
	f.as("publisher").post(t, relaytest.Event{Session: "next"}.JSON())
}

// Covers R616.
func TestUnavailableKeysAreRetryable(t *testing.T) {
	t.Parallel()
	provider := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(provider.Close)
	f := startIssuerRelay(t, "[[issuer]]\nkeys = '"+provider.URL+"'\n").as("one")
	if res := f.get(t, "/sessions", f.auth()...); res.Status != 503 || !strings.Contains(string(res.Body), "keys are not available") {
		t.Errorf("got %d %s", res.Status, res.Body)
	}
	if res := f.get(t, "/stream?access_token="+f.token, "Accept: text/event-stream", "Cache-Control: no-cache"); res.Status != 200 || !strings.Contains(string(res.Body), "retry:") {
		t.Errorf("EventSource got %d %s", res.Status, res.Body)
	}
}

// Covers R651.
func TestRefreshWithSignedTokenOutlivesTheOldOne(t *testing.T) {
	t.Parallel()
	f := startIssuerRelay(t, issuerTable)
	old := f.as("old")
	stale, renewed := old.socket(t, ""), old.socket(t, "")
	renewed.subscribe(`{"type":"subscribe"}`)
	refresh := func(token string) string { return `{"type":"refresh","token":"` + token + `"}` }
	renewed.send(refresh(old.token+"AA"), `{"type":"refresh"}`, refresh(f.as("new").token), `{"type":"ping"}`)
	renewed.refused("unauthorized")
	renewed.refused("unauthorized")
	renewed.frame("refreshed")
	renewed.frame("pong")

	f.write("access.toml", issuerTable+"revoked_ids = ['old']\n")
	stale.refused("unauthorized")
	f.as("publisher").post(t, relaytest.Event{Session: "s", Type: "session.started"}.JSON())
	renewed.frame("session.started")

	f.write("access.toml", issuerTable+"revoked_ids = ['old', 'new']\n")
	renewed.refused("unauthorized")
}
