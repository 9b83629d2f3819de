package containers

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// kubectlScript is the real kubectl, except for "-n NAMESPACE exec [-i] POD --
// COMMAND", which would need the kubelet's server. A warning is a failure.
const kubectlScript = `#!/bin/sh
[ "$3" = exec ] || exec %q --warnings-as-errors "$@"
namespace=$2
shift 3
if [ "$1" = -i ]; then shift; else exec </dev/null; fi
pod=$1
shift 2
exec ` + execDir + `/$namespace.$pod "$@"
`

// showProbe prints a pod's readiness probe. The single pod must stay in the Service while
// /readyz fails, and a cluster's node must leave it.
const showProbe = "kubectl -n sluice get pod sluice-0 -o jsonpath='{.spec.containers[0].readinessProbe}'"

// reader follows the page.
type reader struct {
	*manual.Runner
	api    *controlPlane
	blocks []manual.Example // those that have not run yet
}

// TestEdgePage runs the page from top to bottom, and checks between its sections
// what the text promises.
func TestEdgePage(t *testing.T) {
	if !isolated(t, "kubectl", "kube-apiserver", "kube-controller-manager", "etcd", "jq", "openssl") {
		return
	}
	const natsPassword = "password-of-the-test"
	h := newHost(t)
	nats := natstest.Start(t, 1, `authorization { user: sluice, password: "`+natsPassword+`" }`).Servers[0]
	h.names["nats.nats"] = hostAddress
	fixture.NoError(t, forward(t, hostAddress+":4222", func() string { return nats.Addr }))
	r := newReader(t, h)

	r.section("Deploy")
	r.forwardPort()
	checkStrangers(t, r.Rewrite("127.0.0.1:8787"))
	r.section("Grant each fleet access")
	r.section("Publish and follow")
	r.checkGrants()
	r.wantOutput(showProbe, `"tcpSocket":{"port":"http"}`)

	r.section("Limit a fleet")
	r.section("See what each fleet uses")
	r.Await("green", r.Last)
	r.addManyFleets()
	r.section("Archive all fleets")
	r.RunScript("AEP_TOKEN=many-fleets-token-1500 sluice sessions")
	r.checkRemoval()
	r.checkReuse()

	r.section("Size it")
	r.wantOutput("kubectl -n sluice exec sluice-0 -- /sluice serve --print-config", "SLUICE_HISTORY_AGE=720h")
	r.section("Watch it")
	if _, err := exec.LookPath("promtool"); err == nil {
		r.RunScript("promtool check config prometheus.yml")
	}
	r.section("Upgrade it")
	r.wantOutput("kubectl -n sluice get pod sluice-0 -o yaml", "image: registry.example.com/sluice:build-2")
	r.publish("after_backup")
	r.Await("green x.test.mark.after_backup", r.Background...) // the archive has outlasted two pods
	if archive := r.Read(r.Background...); strings.Contains(archive, "gap") {
		t.Errorf("the archive has a gap:\n%s", archive)
	}

	r.section("Restore a backup")
	stored := r.RunScript("sluice tail --token-file green.token --no-follow --json")
	if !strings.Contains(stored, "index-7") || strings.Contains(stored, "after_backup") {
		t.Errorf("the history is not that of the backup:\n%s", stored)
	}
	r.Await("gap: restored", r.Background...)

	r.Save("nats.password", natsPassword+"\n")
	r.section("Run several nodes")
	r.wantOutput(showProbe, `"httpGet":{"path":"/readyz","port":"admin"`)
	r.checkOldHistoryIsDeleted(h)
	r.checkNodesShareEvents()
	if slow.On() {
		r.checkRollingUpdate()
		r.checkNATSOutage(nats)
		r.checkBadUpdateCanBeUndone()
	}
	r.checkDisruptionBudget()
	if len(r.blocks) > 0 {
		t.Errorf("line %d of the page has not run", r.blocks[0].Line)
	}
}

func newReader(t *testing.T, h *host) *reader {
	api := startControlPlane(t)
	r := &reader{Runner: newRunner(t, "KUBECONFIG="+api.kubeconfig), api: api}
	startKubelet(t, api, h)
	r.blocks = slices.DeleteFunc(manual.Examples(manual.Page(t, "edge.md")), func(e manual.Example) bool {
		return e.Mode == "skip" || e.Mode == "test"
	})
	kubectl, err := exec.LookPath("kubectl")
	fixture.NoError(t, err)
	r.Save("bin/kubectl", fmt.Sprintf(kubectlScript, kubectl))
	fixture.NoError(t, os.CopyFS(filepath.Join(r.Dir, "kubernetes"), os.DirFS(manual.Path(t, "deploy/kubernetes"))))
	return r
}

// section runs the next blocks, which must be under this heading.
func (r *reader) section(heading string) {
	r.T.Helper()
	if len(r.blocks) == 0 || r.blocks[0].Heading != heading {
		r.T.Fatalf("the page does not continue with %q", heading)
	}
	for len(r.blocks) > 0 && r.blocks[0].Heading == heading {
		r.RunAll(r.blocks[:1])
		r.blocks = r.blocks[1:]
	}
}

// forwardPort stands in for "kubectl port-forward".
func (r *reader) forwardPort() {
	var s service
	fixture.NoError(r.T, r.api.call(http.MethodGet, "/api/v1/namespaces/sluice/services/sluice", nil, &s))
	fixture.NoError(r.T, forward(r.T, r.Rewrite("127.0.0.1:8787"), s.address))
}

func (r *reader) wantOutput(script, want string) {
	r.T.Helper()
	if got := r.RunScript(script); !strings.Contains(got, want) {
		r.T.Errorf("%s: the output lacks %q:\n%s", script, want, got)
	}
}

// emit returns a command that publishes one event, whose ID, session and type have this name.
func emit(name string) string {
	event := relaytest.Event{ID: name, Session: name, Type: "x.test.mark." + name}
	return "echo '" + event.JSON() + "' | sluice emit"
}

// publish sends an event as an agent of the fleet green.
func (r *reader) publish(name string) {
	r.RunScript("export AEP_TOKEN=$(kubectl -n green create token agent --audience sluice); " + emit(name))
}

// checkStrangers checks that a client without a token can neither read nor store.
func checkStrangers(t *testing.T, address string) {
	t.Helper()
	for path, want := range map[string]int{
		"/readyz":       http.StatusOK,
		"/sessions":     http.StatusUnauthorized,
		"/health":       http.StatusUnauthorized, // sync would answer anybody
		"/xrpc/_health": http.StatusUnauthorized, // and so would the firehose
		"/metrics":      http.StatusUnauthorized,
	} {
		response, err := relaytest.Get(address, path, poll.Patience)
		fixture.NoError(t, err)
		if response.Status != want {
			t.Errorf("%s: %d, want %d", path, response.Status, want)
		}
	}
}

// checkGrants checks what the API server's tokens may not do (R900), and that fleets are apart.
func (r *reader) checkGrants() {
	refused := func(token, command, status string) {
		r.T.Helper()
		r.wantOutput("AEP_TOKEN=$(kubectl create token "+token+"); export AEP_TOKEN; ! "+command, status)
	}
	refused("default -n sluice --audience sluice", emit("other_namespace"), "401 Unauthorized")
	refused("agent -n green", emit("other_audience"), "401 Unauthorized")
	refused("agent -n green --audience sluice", "sluice sessions", "403 Forbidden")
	if got := r.RunScript("sluice sessions --token-file blue.token"); strings.Contains(got, "indexer") {
		r.T.Errorf("blue sees a session of green:\n%s", got)
	}
}

// addManyFleets writes more grants than a client-side apply could hold. The page's next
// step applies them.
func (r *reader) addManyFleets() {
	var grants strings.Builder
	for i := 2; i <= 1500; i++ {
		digest := sha256.Sum256(fmt.Append(nil, "many-fleets-token-", i))
		fmt.Fprintf(&grants, "[[grant]]\nname = 'people'\nfleet = 'tenant-%d'\nmay = ['observe', 'control']\ntoken_sha256 = '%x'\n", i, digest)
	}
	r.Save("fleets/many.toml", grants.String())
}

// checkRemoval checks that the page's steps lock a fleet's agents out, and erase only its events.
// The namespace is both listed and matched by a pattern, which is the harder case.
func (r *reader) checkRemoval() {
	const asAgent = "export AEP_TOKEN=$(kubectl -n tenant-1 create token agent --audience sluice); "
	r.RunScript(`sed -i 's/^namespaces = \[/&"tenant-1", /' common.toml; sh apply.sh`)
	r.RunScript(asAgent + emit("leaving"))
	r.Await("tenant-1 x.test.mark.leaving", r.Background...)
	r.section("Remove a fleet")
	r.wantOutput(asAgent+"! "+emit("too_late"), "401 Unauthorized")
	stored := r.RunScript("sluice tail --token-file archive.token --no-follow --json")
	if !strings.Contains(stored, "index-7") || strings.Contains(stored, "leaving") {
		r.T.Errorf("the history after the erasure:\n%s", stored)
	}
}

// checkReuse checks that a token for ten years does not outlast the page's steps.
func (r *reader) checkReuse() {
	const create = "kubectl -n tenant-1 create token agent --audience sluice"
	r.RunScript(create + " --duration 87600h >former.token")
	r.blocks[0].Text = strings.Replace(r.blocks[0].Text, "sleep 30", "true", 1) // issuer and relay share a clock here
	r.section("Use the name again")
	r.RunScript("kubectl create namespace tenant-1; kubectl -n tenant-1 create serviceaccount agent")
	r.RunScript("until export AEP_TOKEN=$(" + create + ") && " + emit("next_customer") + "; do sleep 0.2; done")
	r.wantOutput("! "+emit("former_customer")+" --token-file former.token", "token-revoked")
}

// checkOldHistoryIsDeleted checks that the page's steps save the single relay's events, and
// remove only its history from the volume.
func (r *reader) checkOldHistoryIsDeleted(h *host) {
	volume := filepath.Join(h.dir, "volumes", metadata{Namespace: "sluice"}.path("persistentvolumeclaims/data-sluice-0"))
	devices := filepath.Join(volume, "devices.json") // no browser has made one here
	r.RunScript("rm backup.db; touch " + devices)
	r.section("Delete the single relay's history")
	r.RunScript("rm " + devices) // which fails if it is gone
	for name := range strings.FieldsSeq(r.RunScript("ls -A " + volume)) {
		if name != "history.db-lock" { // it holds no data
			r.T.Errorf("the volume still has %s", name)
		}
	}
	r.wantOutput("sluice history export --data backup.db", "index-7")
}

func (r *reader) checkNodesShareEvents() {
	r.publish("on_nats")
	for i := range 3 {
		r.Run(manual.Example{Language: "sh", Text: fmt.Sprintf(
			"until kubectl -n sluice exec sluice-%d -- /sluice tail --no-follow --json | grep on_nats; do sleep 0.1; done", i)})
	}
}

// checkRollingUpdate publishes until all three pods are replaced. A reader must get
// every event, and no gap.
func (r *reader) checkRollingUpdate() {
	r.Save("steady.mjs", `
		import { connect } from "@sluice-relay/client";
		import { existsSync, readFileSync } from "node:fs";
		import { setTimeout } from "node:timers/promises";

		const agent = connect();
		const session = agent.session("steady");
		const publishing = (async () => {
			while (!existsSync("updated")) {
				session.emit("progress.status");
				await setTimeout(20);
			}
			session.emit("session.ended");
			await agent.close();
		})();
		const person = connect({ token: readFileSync("green.token", "utf8").trim() });
		let next = 0;
		for await (const { event, gap } of person.follow({ cursor: "start", filter: { session: "steady" } })) {
			if (event?.seq !== next) throw new Error("want " + next + ", got " + (gap ?? event.seq));
			if (next === 0) console.log("following");
			if (event.type === "session.ended") break;
			next++;
		}
		await publishing;
		console.log("nothing is missing");`)
	output := r.StartScript("AEP_TOKEN=$(kubectl -n green create token agent --audience sluice) node steady.mjs", "following")
	r.RunScript("kubectl -n sluice rollout restart statefulset/sluice")
	r.awaitRollout()
	r.Save("updated", "")
	r.Await("nothing is missing", output)
}

// awaitRollout allows more time than one example gets, because each pod drains.
func (r *reader) awaitRollout() {
	output := r.StartScript("kubectl -n sluice rollout status statefulset/sluice && echo rolled out", "")
	if !poll.Within(3*poll.Patience, func() bool { return strings.Contains(r.Read(output), "\nrolled out\n") }) {
		r.T.Fatalf("the update does not end:\n%s", r.Read(output))
	}
}

// checkNATSOutage checks that the pods lose their readiness, but pass the liveness probe.
func (r *reader) checkNATSOutage(nats *natstest.Server) {
	nats.Kill()
	r.RunScript("kubectl -n sluice wait pod --all --for=condition=Ready=false --timeout=1m")
	r.wantOutput("kubectl -n sluice get pods -o jsonpath='{.items[*].status.phase}'", "Running Running Running")
	nats.Start()
	r.RunScript("kubectl -n sluice wait pod --all --for=condition=Ready --timeout=1m")
}

// checkBadUpdateCanBeUndone checks that a pod that cannot start does not block the repair.
func (r *reader) checkBadUpdateCanBeUndone() {
	r.RunScript(`
		kubectl -n sluice set env statefulset/sluice SLUICE_DELAY=soon
		until kubectl -n sluice get pod sluice-2 -o yaml | grep soon; do sleep 0.5; done
		kubectl apply --server-side --force-conflicts -k relay`)
	r.awaitRollout()
}

// checkDisruptionBudget evicts one pod. The API server must then refuse to evict another.
func (r *reader) checkDisruptionBudget() {
	evict := func(name string) error {
		eviction := object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": name}}
		return r.api.call(http.MethodPost, "/api/v1/namespaces/sluice/pods/"+name+"/eviction", eviction, nil)
	}
	poll.NoError(r.T, func() error { return evict("sluice-0") })
	if err := evict("sluice-1"); err == nil || !strings.Contains(err.Error(), "disruption budget") {
		r.T.Errorf("the second eviction: %v", err)
	}
}
