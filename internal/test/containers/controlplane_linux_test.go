package containers

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

// The test has its own network, so these ports are free.
const (
	etcdURL = "http://127.0.0.1:2379"
	apiURL  = "https://127.0.0.1:6443"
)

const kubeconfigText = `apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "%s", certificate-authority: ca.pem}}]
users: [{name: test, user: {token: "%s"}}]
`

// controlPlane is etcd, an API server and a controller manager.
type controlPlane struct {
	kubeconfig string
	token      string
	client     *http.Client
}

func startControlPlane(t *testing.T) *controlPlane {
	dir := "/run/kubernetes" // in memory, because etcd syncs every write
	fixture.NoError(t, os.Mkdir(dir, 0o700))
	ca := testcert.NewCA()
	cert, key := ca.Issue(time.Now().Add(time.Hour), "127.0.0.1").Write(dir)
	c := &controlPlane{
		kubeconfig: filepath.Join(dir, "kubeconfig"),
		token:      rand.Text(),
		client:     &http.Client{Timeout: poll.Patience, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}}},
	}
	fixture.NoError(t, os.WriteFile(dir+"/ca.pem", ca.PEM, 0o600))
	fixture.NoError(t, os.WriteFile(dir+"/tokens.csv", []byte(c.token+",admin,admin,system:masters\n"), 0o600))
	fixture.NoError(t, os.WriteFile(c.kubeconfig, fmt.Appendf(nil, kubeconfigText, apiURL, c.token), 0o600))
	// Clusters sign the tokens of service accounts with RSA.
	signingKey := dir + "/signing.pem"
	fixture.NoError(t, exec.Command("openssl", "genrsa", "-out", signingKey, "2048").Run())

	startServer(t, "etcd", "--data-dir="+dir+"/etcd", "--listen-client-urls="+etcdURL, "--advertise-client-urls="+etcdURL,
		"--listen-peer-urls=http://127.0.0.1:2380")
	startServer(t, "kube-apiserver", "--etcd-servers="+etcdURL,
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port=6443", "--endpoint-reconciler-type=none",
		"--tls-cert-file="+cert, "--tls-private-key-file="+key, "--token-auth-file="+dir+"/tokens.csv", "--authorization-mode=RBAC",
		"--service-account-issuer=https://kubernetes.default.svc.cluster.local",
		"--service-account-key-file="+signingKey, "--service-account-signing-key-file="+signingKey,
		"--service-cluster-ip-range=10.96.0.0/24")
	poll.NoError(t, func() error { return c.call(http.MethodGet, "/readyz", nil, nil) })
	startServer(t, "kube-controller-manager", "--kubeconfig="+c.kubeconfig, "--secure-port=0", "--leader-elect=false",
		"--controllers=statefulset,serviceaccount,disruption,garbagecollector,namespace")
	return c
}

// startServer runs a program until the test ends.
func startServer(t *testing.T, name string, args ...string) {
	p, err := process.Start(exec.Command(name, args...))
	fixture.NoError(t, err)
	t.Cleanup(func() {
		if !p.Alive() {
			t.Errorf("%s has ended:\n%s", name, p.Tail())
		}
		p.Kill()
	})
}

// call sends body as JSON, and decodes the response into result unless that is nil.
func (c *controlPlane) call(method, path string, body, result any) error {
	var text []byte
	if body != nil {
		encoded, err := json.Marshal(body)
		if err != nil {
			return err
		}
		text = encoded
	}
	request, err := http.NewRequest(method, apiURL+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := c.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err = io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode >= http.StatusMultipleChoices:
		return fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	case result == nil:
		return nil
	}
	return json.Unmarshal(text, result)
}

// object is the body of a request.
type object = map[string]any

type metadata struct {
	Name, Namespace, UID string
	Labels               map[string]string
	DeletionTimestamp    string
}

// path returns the path of an object in the same namespace, such as "secrets/x".
func (m metadata) path(name string) string { return "/api/v1/namespaces/" + m.Namespace + "/" + name }
