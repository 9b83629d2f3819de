package relay_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/admin/monitor"
	"github.com/sluice-relay/sluice/internal/surface"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// runOperated runs a relay, and returns a client of its admin listener too.
func runOperated(t *testing.T, env map[string]string) (r *fixture.Running, operator *fixture.Relay) {
	t.Helper()
	env["SLUICE_ADMIN"] = "127.0.0.1:0"
	r = fixture.Run(t, fixture.Config(t, env))
	operator = operatorOf(t, r)
	operator.Token = env["AEP_TOKEN"]
	return r, operator
}

func operatorOf(t *testing.T, r *fixture.Running) *fixture.Relay {
	t.Helper()
	return &fixture.Relay{Addr: fixture.Submatch(t, `msg="admin listener" addr=(\S+)`, r.Log.String())}
}

func wantAction(t *testing.T, f *fixture.Relay, action, target string, status int, text string) {
	t.Helper()
	body, err := json.Marshal(adminapi.ActionRequest{Target: target})
	fixture.NoError(t, err)
	headers := append(f.Auth(), "Content-Type: application/json", "Content-Length: "+strconv.Itoa(len(body)))
	got := f.Do(t, "POST", f.Request("POST", adminapi.PathActions+action, headers...)+string(body))
	if got.Status != status || !strings.Contains(string(got.Body), text) {
		t.Errorf("%s %q: %d %s, want %d %s", action, target, got.Status, got.Body, status, text)
	}
}

// Covers R683.
func TestActionsOnHosts(t *testing.T) {
	host := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(host.Close)
	name := host.Listener.Addr().String()
	r, operator := runOperated(t, fixture.FirehoseEnv("AEP_TOKEN", fixture.Token, "FIREHOSE_UPSTREAMS", "ws://"+name))
	wantAction(t, operator, "ban-host", name, 200, "Banned "+name)
	wantAction(t, operator, "connect-host", name, 409, name+" is banned. Unban it first.")
	wantAction(t, operator, "unban-host", name, 200, name)
	wantAction(t, operator, "connect-host", name, 200, "Connecting to "+name)
	for _, invalid := range []string{host.URL, "ws://user:SECRET@" + name, "ws://" + name + "/?key=SECRET"} {
		wantAction(t, operator, "connect-host", invalid, 409, "not a valid host")
	}
	if log := r.Log.String(); strings.Contains(log, "SECRET") {
		t.Errorf("a secret is in:\n%s", log)
	}
	wantAction(t, operator, "compact", "", 409, "SLUICE_SURFACES")
	r.AwaitLog(t, "action=ban-host grant=(plain)")
}

// Covers R683.
func TestActionsCompactUntilShutdown(t *testing.T) {
	r, operator := runOperated(t, map[string]string{"SLUICE_SURFACES": "sync", "SLUICE_SHUTDOWN_DELAY": "1m"})
	wantAction(t, operator, "compact", "", 200, "sync store")
	r.AwaitLog(t, "sync store compacted")
	wantAction(t, operator, "ban-host", "", 409, "FIREHOSE_UPSTREAMS")
	r.Terminate()
	r.AwaitProbe(t, "GET", "/readyz", 503, "draining")
	wantAction(t, operator, "compact", "", 503, "shutting down")
	wantAction(t, operator, adminapi.Disconnect, "nobody", 409, "not connected")
	fixture.Submatch(t, `"not_ready":"draining"`, string(operator.Get(t, adminapi.PathViewer).Body))
}

// Covers R681.
func TestActionsAreLockedByAnySurfacesToken(t *testing.T) {
	for _, name := range []string{"AEPWS_TOKEN", "SYNC_ADMIN_TOKEN", "SYNC_REGISTRATION_TOKEN", "FIREHOSE_PUBLISH_TOKEN", "FIREHOSE_ADMIN_TOKEN"} {
		t.Run(name, func(t *testing.T) {
			const token = "0123456789abcdef"
			_, operator := runOperated(t, map[string]string{"SLUICE_SURFACES": "aep,aepws,sync,firehose", name: token})
			operator.Token = token
			wantAction(t, operator, "compact", "", 403, "AEP_TOKEN")
		})
	}
}

// Covers R680.
func TestActionsTakeSignedTokens(t *testing.T) {
	issuer := &fixture.Issuer{T: t, Dir: t.TempDir()}
	issuer.ReplaceKey()
	r, operator := runOperated(t, map[string]string{"SLUICE_ACCESS": issuer.Write("access.toml", fixture.IssuerTable+"revoked_ids = ['old']\n")})
	check := func(id, fleet string, status int, text string) {
		t.Helper()
		var err error
		operator.Token, err = issuer.Signer.Sign(signed.Claims{ID: id, Subject: "ana", Fleet: fleet, May: []string{"operate"}, Expires: time.Now().Add(time.Hour)})
		fixture.NoError(t, err)
		wantAction(t, operator, "compact", "", status, text)
	}
	check("new", "default", 409, "surface is off")
	check("new", "blue", 403, "one fleet")
	check("old", "default", 401, "revoked")
	fixture.Submatch(t, `action=compact grant=\S*ana`, r.Log.String())
}

// Covers R683.
func TestActionsAreRefusedBeforeTheRelayListens(t *testing.T) {
	_, err := monitor.New(monitor.Config{Host: &surface.Host{}, Relay: new(relay.Relay)}).Act(t.Context(), admin.Operator{}, "compact", "")
	if err == nil || err.Error() != "the relay is starting" {
		t.Errorf("got %v", err)
	}
}
