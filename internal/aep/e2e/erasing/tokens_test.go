package erasing

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// issuer signs tokens for the nodes that trust it.
type issuer struct {
	t      *testing.T
	signer *signed.Signer
}

// newIssuer adds an [[issuer]] at the end of the access files of nodes that have yet to start.
func newIssuer(t *testing.T, nodes ...*node) issuer {
	private, public, err := signed.GenerateKey()
	fixture.NoError(t, err)
	signer, err := signed.NewSigner(private)
	fixture.NoError(t, err)
	path := filepath.Join(t.TempDir(), "key.pub")
	fixture.NoError(t, os.WriteFile(path, public, 0o600))
	for _, n := range nodes {
		n.editAccess(func(text string) string { return text + fmt.Sprintf("[[issuer]]\nkeys = %q\n", path) })
	}
	return issuer{t, signer}
}

// client returns a client of n with a new token. The zero time leaves out iat.
func (i issuer) client(n *node, fleet, sub string, issued time.Time) *fixture.Relay {
	token, err := i.signer.Sign(signed.Claims{
		Fleet: fleet, Subject: sub, May: []string{"observe", "publish"}, IssuedAt: issued, Expires: time.Now().Add(time.Hour),
	})
	fixture.NoError(i.t, err)
	return &fixture.Relay{Addr: n.Addr, Token: token}
}

// wantErased checks that n refuses exactly the tokens that acme got before a time.
func (i issuer) wantErased(n *node, erased time.Time) {
	t := i.t
	t.Helper()
	before := erased.Add(-time.Minute)
	former := i.client(n, "acme", "worker", before)
	want := "erased at " + erased.Format(time.RFC3339Nano)
	fixture.WantStatusText(t, "reading", former.Get(t, "/sessions"), 401, want)
	fixture.WantStatusText(t, "publishing", former.Do(t, "POST", former.Bearing("POST", "/events", "", "{}", former.Auth()...)), 401, "token-revoked")
	if list := string(n.do("plain", "GET /fleets", "").Body); strings.Contains(list, "acme") {
		t.Errorf("the fleet is back: %s", list)
	}
	for what, c := range map[string]*fixture.Relay{
		"another fleet": i.client(n, "stays", "worker", before),
		"a later token": i.client(n, "acme", "worker", erased.Add(time.Second)),
		"no iat":        i.client(n, "acme", "worker", time.Time{}),
	} {
		fixture.WantStatusText(t, what, c.Get(t, "/sessions"), 200, "")
	}
}

// Covers R4790, R4793.
func TestErasingRevokesEarlierTokens(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string][]string{"memory": nil, "file": {withHistory}} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, settings...)
			i := newIssuer(t, n)
			n.start(program).publish("acme", formerMark)
			n.run("plain", "acme --yes", 0, "from the access file:\n  \"acme\"\n")
			erased := n.eraseAt()
			i.wantErased(n, erased)
			if settings == nil {
				return
			}
			n.Kill()
			i.wantErased(n.start(program), erased)
			fixture.NoError(t, n.Stop()) // which saves a checkpoint
			i.wantErased(n.start(program), erased)
		})
	}
}

// Covers R4790.
func TestErasingRevokesEarlierTokensInCluster(t *testing.T) {
	t.Parallel()
	cluster := "SLUICE_CLUSTER=" + natstest.Start(t, 1).URL()
	eraser, other, late := newNode(t, withHistory, cluster), newNode(t, withHistory, cluster), newNode(t, withHistory, cluster)
	i := newIssuer(t, eraser, other, late)
	eraser.start(program)
	other.start(program).publish("acme", formerMark)
	stream := follow(t, i.client(other, "acme", "worker", time.Now().Add(-time.Minute)))
	erased := eraser.eraseAt()
	i.wantErased(eraser, erased)
	awaitBlock(t, stream, ": token-revoked")
	poll.Until(t, "a list without the fleet", func() bool { return !strings.Contains(string(other.do("plain", "GET /fleets", "").Body), "acme") })
	i.wantErased(other, erased)
	i.wantErased(late.start(program), erased)
}

// Covers R4791, R4792.
func TestRevokedBeforeEndsConnectionsAndDeletesNothing(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	i := newIssuer(t, n)
	n.start(program).publish("acme", formerMark)
	now := time.Now().Truncate(time.Second)
	before := now.Add(-time.Minute)
	customer, user := follow(t, i.client(n, "acme", "worker", before)), follow(t, i.client(n, "stays", "ann", before))
	colleague := follow(t, i.client(n, "stays", "bob", before))
	member := follow(t, i.client(n, "stays", "cat", before))
	namesake := follow(t, i.client(n, "other", "bob", before))
	n.editAccess(func(text string) string {
		return text + fmt.Sprintf(`subject.ann.revoked_before = %s
[fleet.acme]
revoked_before = %[1]s
[fleet.stays]
subject.cat.revoked_before = %[1]s
[fleet.other]
subject.bob.revoked_before = %[1]s
`, now.Format(time.RFC3339))
	})
	fixture.NoError(t, n.Signal(syscall.SIGHUP))
	awaitBlock(t, customer, ": token-revoked")
	awaitBlock(t, user, ": token-revoked")
	awaitBlock(t, member, ": token-revoked")
	awaitBlock(t, namesake, ": token-revoked")
	n.publish("stays", otherMark)
	awaitBlock(t, colleague, otherMark)
	fixture.WantStatusText(t, "a later token", i.client(n, "acme", "worker", now).Get(t, "/sessions"), 200, formerMark)
}

func follow(t *testing.T, c *fixture.Relay) *relaytest.Stream {
	t.Helper()
	s, err := relaytest.OpenStream(c.Addr, "/stream", relaytest.StreamOptions{Token: c.Token})
	fixture.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}
