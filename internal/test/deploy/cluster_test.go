package deploy

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep"
	"github.com/sluice-relay/sluice/internal/aep/board"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const tokenHeader = "Authorization: Bearer " + testToken

// startNodes runs three relays that serve only AEP, a fourth for the other
// surfaces, and HAProxy with its cluster lines enabled.
func startNodes(t *testing.T, settings ...string) (other *deployment, nodes []*deployment) {
	pairs := []string{"#cluster ", ""}
	for i := range 3 {
		nodes = append(nodes, startRelay(t, append([]string{"SLUICE_SURFACES=aep"}, settings...)...))
		pairs = append(pairs, fmt.Sprintf("192.0.2.%d:8787", i+1), nodes[i].back)
	}
	other = startRelay(t, "SLUICE_SURFACES=aepws,sync,firehose", "SLUICE_DATA="+t.TempDir())
	other.proxy = startProxy(t, haproxy, other.back, pairs...)
	other.front = other.proxy.tunnel(t, "127.0.0.1")
	return other, nodes
}

// startNATS runs three servers with nats.conf and returns a node's settings. Each
// server keeps its data in a folder of dir.
func startNATS(t *testing.T, dir string) []string {
	program := natstest.Program(t)
	writeCertificate(t, dir)
	text := exchange(t, readDeploy(t, "nats.conf"), "4GB", "64MB",
		"$YOUR_RELAY_PASSWORD", `"relay-password"`, "YOUR ROUTE PASSWORD", "route-password",
		"/etc/nats/server.pem", dir+"/cert.pem", "/etc/nats/ca.pem", dir+"/cert.pem", "/etc/nats/server.key", dir+"/key.pem")
	address := func() string { return "127.0.0.1:" + testrelay.FixedPort(t) }
	routes := map[string]string{"nats-a": address(), "nats-b": address(), "nats-c": address()}
	for name, route := range routes {
		text = exchange(t, text, name+".internal:6222", route)
	}
	var servers []string
	for name, route := range routes {
		server, path := address(), filepath.Join(dir, name+".conf")
		own := exchange(t, text, `"0.0.0.0:4222"`, server, `"0.0.0.0:6222"`, route,
			`"127.0.0.1:8222"`, address(), "/var/lib/nats", filepath.Join(dir, name))
		if err := os.WriteFile(path, []byte(own), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(program, "-c", path)
		cmd.Env, cmd.Stderr = []string{"NATS_NAME=" + name}, t.Output()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() }) // the status is the signal
		servers = append(servers, server)
	}
	return []string{
		"SLUICE_CLUSTER=tls://" + strings.Join(servers, ","), "SLUICE_CLUSTER_CA=" + dir + "/cert.pem",
		"SLUICE_CLUSTER_USER=sluice", "SLUICE_CLUSTER_PASSWORD=relay-password", "SLUICE_HISTORY=8MiB",
	}
}

func TestProxySpreadsOnlyAEPOverNodes(t *testing.T) {
	t.Parallel()
	f, nodes := startNodes(t)
	for path, want := range map[string]int{
		"/events": 200, "/connections": 200, "/sessions": 200, "/sessions/events": 400, "/.well-known/aep": 200, "/socket": 426,
		"/usage": 200, "/questions": 400, "/openapi.json": 200, "/client.mjs": 200, "/board/main.mjs": 200, "/v1/traces": 405,
		"/health": 200, "/xrpc/_health": 200, "/aep": 426,
	} {
		if r := request(t, f.front, "GET", path, tokenHeader); r.Status != want {
			t.Errorf("%s: %d %s, want %d", path, r.Status, r.Body, want)
		}
	}
	poll.Until(t, "a consumer on each node", func() bool {
		f.live()
		return nodes[0].subscribers() > 0 && nodes[1].subscribers() > 0 && nodes[2].subscribers() > 0
	})
}

// A path that the file leaves out gets 404 from the relay of the other surfaces.
func TestProxyListsExactlyTheNodesRoutes(t *testing.T) {
	t.Parallel()
	var listed, routes []string
	conditions := regexp.MustCompile(`use_backend nodes if \{ path ([^}]+)\}`)
	for _, match := range conditions.FindAllStringSubmatch(readDeploy(t, "haproxy.cfg"), -1) {
		listed = append(listed, strings.Fields(match[1])...)
	}
	for _, route := range slices.Concat(config.OwnRoutes, new(aep.Module).Routes()) {
		if route.Path != surface.Rest && route.Path != board.Route { // the board's files match by a prefix
			routes = append(routes, route.Path)
		}
	}
	slices.Sort(listed)
	slices.Sort(routes)
	if !slices.Equal(listed, routes) {
		t.Errorf("haproxy.cfg sends the nodes\n%v, but their routes are\n%v", listed, routes)
	}
}

// Covers R808, R811, R820, R2620.
func TestClusterFromTheDeploymentFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f, nodes := startNodes(t, startNATS(t, dir)...)
	poll.Until(t, "the bucket on all three servers", func() bool {
		copies, err := filepath.Glob(filepath.Join(dir, "nats-?", "jetstream", "*", "streams", "KV_sluice_usage"))
		return err == nil && len(copies) == 3
	})
	nodes[0].post(relaytest.Event{ID: "1", Session: "kept"}.JSON(), relaytest.Event{ID: "2", Session: "secret"}.JSON())
	if err := nodes[0].shutdown(); err != nil {
		t.Fatal(err)
	}
	var r *relaytest.Response
	poll.Until(t, "a ready node", func() bool {
		r = request(t, f.front, "DELETE", "/sessions?session=secret", tokenHeader)
		return r.Status < http.StatusInternalServerError
	})
	if !strings.Contains(string(r.Body), `"history":"cluster","expires":"`) {
		t.Errorf("DELETE: %d %s", r.Status, r.Body)
	}
	for _, node := range nodes[1:] {
		body := string(request(t, node.back, "GET", "/stream?from=all&live=0", tokenHeader).Body)
		if !strings.Contains(body, "kept") || strings.Contains(body, "secret") {
			t.Errorf("replay: %s", body)
		}
	}
}
