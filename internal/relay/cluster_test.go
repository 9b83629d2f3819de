package relay_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/natstest"
)

func clusterEnv(nats *natstest.Cluster) map[string]string {
	return map[string]string{"SLUICE_CLUSTER": nats.URL(), "SLUICE_HISTORY": "8MiB", "SLUICE_ADMIN": "127.0.0.1:0"}
}

func (r *runningRelay) adminListener(t *testing.T) *fixture {
	return &fixture{addr: submatch(t, `msg="admin listener" addr=(\S+)`, r.log.String())}
}

// awaitPage waits until a page contains text.
func (f *fixture) awaitPage(t *testing.T, path, text string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		if body := string(f.get(t, path).Body); strings.Contains(body, text) {
			return
		} else if time.Now().After(end) {
			t.Fatalf("%s has no %q:\n%s", path, text, body)
		}
	}
}

// Covers R804.
func TestClusterNodeRestarts(t *testing.T) { checkRestart(t, clusterEnv(natstest.Start(t, 1))) }

// Covers R801 and R803.
func TestClusterNodesAgree(t *testing.T) { checkTwoRelays(t, clusterEnv(natstest.Start(t, 1))) }

// Covers R804 and R814.
func TestClusterNodeIsReadyOnlyWithNATS(t *testing.T) {
	t.Parallel()
	nats := natstest.Start(t, 1)
	server := nats.Servers[0]
	server.Kill()
	cfg := testConfig(t, clusterEnv(nats))

	stopped := launchRelay(t, cfg)
	stopped.awaitLog(t, "waiting for NATS")
	stopped.terminate()
	noError(t, stopped.wait())

	inherited, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	early, err := net.Dial("tcp", inherited.Addr().String())
	noError(t, err)
	defer early.Close()
	_, err = io.WriteString(early, "GET /.well-known/aep HTTP/1.0\r\n\r\n")
	noError(t, err)
	cfg.Sockets = []net.Listener{inherited}
	r := launchRelay(t, cfg)
	r.addr = inherited.Addr().String()
	r.awaitLog(t, "waiting for NATS")
	admin := r.adminListener(t)
	admin.awaitPage(t, "/livez", "live")
	admin.awaitPage(t, "/readyz", "waiting for NATS")
	admin.awaitPage(t, "/metrics", "sluice_ready 0")

	server.Start()
	admin.awaitPage(t, "/readyz", "ready\n")
	if got, err := io.ReadAll(early); !strings.Contains(string(got), r.boot(t)) {
		t.Errorf("the request that waited got %q, %v, want the log's boot id", got, err)
	}

	server.Kill()
	r.awaitPage(t, "/readyz", "heartbeat")
	r.awaitProbe(t, "GET", "/healthz", 200, `{"ok":true`)
	server.Start()
	r.awaitPage(t, "/readyz", "ready\n")

	server.Kill()
	r.terminate()
	noError(t, r.wait())
}

// Covers R811.
func TestClusterCredentials(t *testing.T) {
	env := clusterEnv(natstest.Start(t, 1, `authorization {user: relay, password: "a,@SECRET123"}`))
	env["SLUICE_CLUSTER_USER"], env["SLUICE_CLUSTER_PASSWORD"] = "relay", "wrong-SECRET123"
	if got := fmt.Sprint(launchRelay(t, testConfig(t, env)).wait()); !strings.Contains(got, "uthorization") || strings.Contains(got, "SECRET") {
		t.Errorf("with a wrong password: %s", got)
	}
	env["SLUICE_CLUSTER_PASSWORD"] = "a,@SECRET123"
	startRelay(t, env).awaitPage(t, "/readyz", "ready\n")
}

// Covers R816.
func TestClusterListsANodeUntilItStops(t *testing.T) {
	env := clusterEnv(natstest.Start(t, 1))
	admin, other := runRelay(t, testConfig(t, env)).adminListener(t), startRelay(t, env)
	admin.awaitPage(t, "/metrics", "sluice_cluster_nodes 2")
	admin.awaitPage(t, "/nodes", "(this node)")
	noError(t, other.shutdown())
	admin.awaitPage(t, "/metrics", "sluice_cluster_nodes 1")
}
