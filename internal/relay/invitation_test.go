package relay_test

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R2817.
func TestEverySurfaceNamesAnInvitation(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t, "SLUICE_ACCESS_LOG", "on", "SLUICE_LOG_LEVEL", "debug",
		"SYNC_ADMIN_TOKEN", fixture.AdminSecret, "SYNC_REGISTRATION_TOKEN", "0123456789abcdef")
	invitation := auth.Invitation{URL: "http://" + f.Addr, Token: fixture.Token, AdapterToken: fixture.Token}.Encode()
	secret := strings.TrimPrefix(invitation, "sluice_invitation_")[:40]
	const forAEP, forOthers = "sluice token print", "an invitation"
	want := func(method, path, token, body string, status int, text string, headers ...string) {
		t.Helper()
		if token != "" {
			token = "Bearer " + token
		}
		fixture.WantStatusText(t, method+" "+path[:min(len(path), 20)], f.Do(t, method, f.Bearing(method, path, token, body, headers...)), status, text)
	}
	upgrade := []string{"Upgrade: websocket", "Connection: Upgrade", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="}
	want("POST", "/events", invitation, "{}", 401, forAEP)
	want("POST", "/events", invitation[:30], "{}", 401, forAEP)
	want("GET", "/stream?access_token="+invitation, "", "", 401, forAEP)
	want("POST", "/v1/logs", invitation, "{}", 401, forAEP, "Content-Type: application/json")
	want("GET", "/socket", invitation, "", 401, forAEP, upgrade...)
	want("GET", "/aep", invitation, "", 401, forAEP, append(upgrade, "Sec-WebSocket-Protocol: aep-0.1")...)
	want("POST", "/firehose/publish", invitation, "{}", 401, forOthers)
	want("POST", "/v1/admin/compact", invitation, "{}", 401, forOthers)
	want("POST", "/register/"+invitation+"/v1/events", "owner", fixture.PushBody, 403, forOthers)
	want("POST", "/register/0123456789abcdef/v1/events", "owner", fixture.PushBody, 200, "")
	want("POST", "/v1/events", invitation, fixture.PushBody, 401, forOthers)
	want("POST", "/v1/events", invitation+strings.Repeat("A", 512), fixture.PushBody, 401, forOthers)

	inFrame := func(path, frame string, headers ...string) {
		t.Helper()
		ws, err := relaytest.DialWS(f.Addr, path, relaytest.WSOptions{Headers: headers})
		fixture.NoError(t, err)
		defer ws.Close()
		fixture.NoError(t, ws.SendText(frame))
		m, err := ws.Next(poll.Patience)
		if err != nil || !strings.Contains(string(m.Data), forAEP) {
			t.Errorf("%s: %s, %v", path, m.Data, err)
		}
	}
	inFrame("/aep", `{"type":"session.opened","session_id":"s","authorization":{"scheme":"bearer","token":"`+invitation+`"}}`, "Sec-WebSocket-Protocol: aep-0.1")

	fixture.NoError(t, f.Shutdown())
	if log := f.Log.String(); strings.Contains(log, secret) || !strings.Contains(log, "status=401") {
		t.Errorf("the log is %s", log)
	}
}
