package relay_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/admin/adminapi"
	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/relay"
)

// runOperated runs a relay, and returns a client of its admin listener too.
func runOperated(t *testing.T, env map[string]string) (r *runningRelay, operator *fixture) {
	t.Helper()
	env["SLUICE_ADMIN"] = "127.0.0.1:0"
	r = runRelay(t, testConfig(t, env))
	return r, &fixture{addr: submatch(t, `msg="admin listener" addr=(\S+)`, r.log.String()), token: env["AEP_TOKEN"]}
}

func (f *fixture) wantAction(t *testing.T, action, target string, status int, text string) {
	t.Helper()
	body, err := json.Marshal(adminapi.ActionRequest{Target: target})
	noError(t, err)
	headers := append(f.auth(), "Content-Type: application/json", "Content-Length: "+strconv.Itoa(len(body)))
	got := f.do(t, "POST", f.request("POST", adminapi.PathActions+action, headers...)+string(body))
	if got.Status != status || !strings.Contains(string(got.Body), text) {
		t.Errorf("%s %q: %d %s, want %d %s", action, target, got.Status, got.Body, status, text)
	}
}

// Covers R683.
func TestActionsOnHosts(t *testing.T) {
	host := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(host.Close)
	name := host.Listener.Addr().String()
	r, operator := runOperated(t, firehoseEnv("AEP_TOKEN", testToken, "FIREHOSE_UPSTREAMS", "ws://"+name))
	operator.wantAction(t, adminapi.BanHost, name, 200, "Banned "+name)
	operator.wantAction(t, adminapi.ConnectHost, name, 409, name+" is banned. Unban it first.")
	operator.wantAction(t, adminapi.UnbanHost, name, 200, name)
	operator.wantAction(t, adminapi.ConnectHost, name, 200, "Connecting to "+name)
	for _, invalid := range []string{host.URL, "ws://user:SECRET@" + name, "ws://" + name + "/?key=SECRET"} {
		operator.wantAction(t, adminapi.ConnectHost, invalid, 409, "not a valid host")
	}
	if log := r.log.String(); strings.Contains(log, "SECRET") {
		t.Errorf("a secret is in:\n%s", log)
	}
	operator.wantAction(t, adminapi.Compact, "", 409, "SLUICE_SURFACES")
	r.awaitLog(t, "action=ban-host grant=(plain)")
}

// Covers R683.
func TestActionsCompactUntilShutdown(t *testing.T) {
	r, operator := runOperated(t, map[string]string{"SLUICE_SURFACES": "sync", "SLUICE_SHUTDOWN_DELAY": "1m"})
	operator.wantAction(t, adminapi.Compact, "", 200, "sync store")
	r.awaitLog(t, "sync store compacted")
	operator.wantAction(t, adminapi.BanHost, "", 409, "FIREHOSE_UPSTREAMS")
	r.terminate()
	r.awaitProbe(t, "GET", "/readyz", 503, "draining")
	operator.wantAction(t, adminapi.Compact, "", 503, "shutting down")
	operator.wantAction(t, adminapi.Disconnect, "nobody", 409, "not connected")
	submatch(t, `"not_ready":"draining"`, string(operator.get(t, adminapi.PathViewer).Body))
}

// Covers R681.
func TestActionsAreLockedByAnySurfacesToken(t *testing.T) {
	for _, name := range []string{"AEPWS_TOKEN", "SYNC_ADMIN_TOKEN", "SYNC_REGISTRATION_TOKEN", "FIREHOSE_PUBLISH_TOKEN", "FIREHOSE_ADMIN_TOKEN"} {
		t.Run(name, func(t *testing.T) {
			const token = "0123456789abcdef"
			_, operator := runOperated(t, map[string]string{"SLUICE_SURFACES": "aep,aepws,sync,firehose", name: token})
			operator.token = token
			operator.wantAction(t, adminapi.Compact, "", 403, "AEP_TOKEN")
		})
	}
}

// Covers R680.
func TestActionsTakeSignedTokens(t *testing.T) {
	issuer := &issuerFixture{t: t, dir: t.TempDir()}
	issuer.replaceKey()
	r, operator := runOperated(t, map[string]string{"SLUICE_ACCESS": issuer.write("access.toml", issuerTable+"revoked_ids = ['old']\n")})
	check := func(id, fleet string, status int, text string) {
		t.Helper()
		var err error
		operator.token, err = issuer.signer.Sign(signed.Claims{ID: id, Subject: "ana", Fleet: fleet, May: []string{"operate"}, Expires: time.Now().Add(time.Hour)})
		noError(t, err)
		operator.wantAction(t, adminapi.Compact, "", status, text)
	}
	check("new", "default", 409, "surface is off")
	check("new", "blue", 403, "one fleet")
	check("old", "default", 401, "revoked")
	submatch(t, `action=compact grant=\S*ana`, r.log.String())
}

// Covers R683.
func TestActionsAreRefusedBeforeTheRelayListens(t *testing.T) {
	_, err := new(relay.Relay).Act(t.Context(), admin.Operator{}, adminapi.Compact, "")
	if err == nil || err.Error() != "the relay is starting" {
		t.Errorf("got %v", err)
	}
}
