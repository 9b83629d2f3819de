package manyfleets

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const (
	operatorToken = "operator-0123456789"
	issuerName    = "https://cluster.example"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

// issuer signs tokens with the subjects of Kubernetes's service accounts.
type issuer struct {
	tb      testing.TB
	signer  *signed.Signer
	keyFile string
}

func newIssuer(tb testing.TB) *issuer {
	private, public, err := signed.GenerateKey()
	fixture.NoError(tb, err)
	signer, err := signed.NewSigner(private)
	fixture.NoError(tb, err)
	keyFile := filepath.Join(tb.TempDir(), "cluster.pub")
	fixture.NoError(tb, os.WriteFile(keyFile, public, 0o600))
	return &issuer{tb: tb, signer: signer, keyFile: keyFile}
}

// table returns the first lines of an [[issuer]] table.
func (i *issuer) table(audience string) string {
	return fmt.Sprintf("[[issuer]]\nissuer = %q\nkeys = %q\naudience = %q\nmay = ['publish', 'observe']\n", issuerName, i.keyFile, audience)
}

// token never returns the same one twice, because the relay remembers a refusal for a second.
func (i *issuer) token(namespace, audience string) string {
	token, err := i.signer.Sign(signed.Claims{
		Issuer: issuerName, Audience: []string{audience}, Expires: time.Now().Add(time.Hour),
		Subject: "system:serviceaccount:" + namespace + ":agent", ID: rand.Text(),
	})
	fixture.NoError(i.tb, err)
	return token
}

// deployment is one relay, or the nodes of a cluster, with one access file.
type deployment struct {
	tb         testing.TB
	nodes      []*process.Relay
	accessFile string
	settings   []string
}

func deploy(tb testing.TB, nodes int, access string, settings ...string) *deployment {
	dir := tb.TempDir()
	d := &deployment{tb: tb, nodes: make([]*process.Relay, nodes), accessFile: filepath.Join(dir, "access.toml")}
	d.settings = append([]string{
		"SLUICE_SURFACES=aep", "SLUICE_HISTORY=256MiB", "SLUICE_DATA=" + dir,
		"SLUICE_ACCESS=" + d.accessFile, "AEP_TOKEN=" + operatorToken,
	}, settings...)
	d.writeAccess(access)
	d.start()
	return d
}

func deployCell(tb testing.TB, nats *natstest.Cluster, name string, nodes int, access string) *deployment {
	return deploy(tb, nodes, access, "SLUICE_CLUSTER="+nats.URL(), "SLUICE_CLUSTER_NAME="+name)
}

func (d *deployment) writeAccess(text string) {
	fixture.NoError(d.tb, os.WriteFile(d.accessFile+".new", []byte(text), 0o600))
	fixture.NoError(d.tb, os.Rename(d.accessFile+".new", d.accessFile))
}

func (d *deployment) start() {
	for i := range d.nodes {
		d.nodes[i] = testrelay.SpawnKilled(d.tb, d.settings...)
	}
}

func (d *deployment) kill() {
	for _, node := range d.nodes {
		testrelay.CheckLog(d.tb, node)
		node.Kill()
	}
}

// client returns a client of node n, modulo the number of nodes.
func (d *deployment) client(n int, token string) client {
	return client{tb: d.tb, addr: d.nodes[n%len(d.nodes)].Addr, token: token}
}
