package contract

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/pushtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// wantOfDevices sends a request with the relay's token. The response must contain text.
func wantOfDevices(t *testing.T, f *fixture.Relay, line, body string, status int, text string, headers ...string) {
	t.Helper()
	method, path, _ := strings.Cut(line, " ")
	r := f.Do(t, method, f.Bearing(method, path, "", body, append(headers, f.Auth()...)...))
	if r.Status != status || !strings.Contains(string(r.Body), text) || strings.Contains(string(r.Body), "secret-endpoint") {
		t.Fatalf("%s: got %d %s, want %d with %s", line, r.Status, r.Body, status, text)
	}
}

func pushedQuestion(session string) string {
	return relaytest.Event{ID: "q", Type: "attention.requested", Session: session, Seq: 1, Data: `{"kind":"input","prompt":"?"}`}.JSON()
}

func wantPushed(t *testing.T, d *pushtest.Device, session string) {
	t.Helper()
	if got := d.Await(); len(got) != 1 || got[0].Fragment != "#session="+session+"&question=q" {
		t.Fatalf("got %+v, want the question of %s", got, session)
	}
}

// Covers R2200, R2201, R2202, R2211, R2212, R2217, R2885.
func TestRoutesOfDevices(t *testing.T) {
	t.Parallel()
	service := pushtest.Start(t)
	d, target := service.Subscribe(), service.Subscribe()
	body := d.Registration(false, false)
	wantOfDevices(t, fixture.Start(t, map[string]string{"SLUICE_PUSH": "off"}), "POST /devices", body, 403, "SLUICE_PUSH")
	wantOfDevices(t, fixture.Start(t, nil), "POST /devices", body, 400, "SLUICE_PUSH_HOSTS")

	f := fixture.Start(t, service.Settings(map[string]string{}))
	wantOfDevices(t, f, "POST /devices", body, 403, "AEP_ORIGINS", "Origin: https://foreign.example")
	wantOfDevices(t, f, "POST /devices", "[]", 400, "JSON object")
	wantOfDevices(t, f, "POST /devices", strings.Replace(body, d.Key, "x", 1), 400, "key must")
	wantOfDevices(t, f, "POST /devices", body+strings.Repeat(" ", 8<<10), 413, "8192")
	wantOfDevices(t, f, "POST /devices/test", body, 400, "does not know")
	wantOfDevices(t, f, "POST /devices", body, 200, "{}")
	wantOfDevices(t, f, "POST /devices/test", body, 200, `{"status":201,"answer":""}`)
	if got := d.Take(); len(got) != 1 || got[0].Title != "Notifications work" {
		t.Errorf("got %+v", got)
	}
	d.AnswerWith(http.RedirectHandler(target.Endpoint, http.StatusTemporaryRedirect).ServeHTTP)
	wantOfDevices(t, f, "POST /devices/test", body, 200, `"status":307`)
	if got := target.Take(); len(got) > 0 {
		t.Errorf("the redirect was followed: %+v", got)
	}
	d.AnswerWith(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	wantOfDevices(t, f, "POST /devices/test", body, 502, "cannot reach the push service "+service.Host)
	d.AnswerWith(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "unsubscribed", http.StatusGone) })
	wantOfDevices(t, f, "POST /devices/test", body, 200, `{"status":410,"answer":"unsubscribed`)
	wantOfDevices(t, f, "POST /devices/test", body, 400, "does not know")

	unlessGone := strings.Replace(body, "{", `{"unless_gone":true,`, 1)
	wantOfDevices(t, f, "POST /devices", unlessGone, 200, `{"gone":true}`)
	wantOfDevices(t, f, "POST /devices/test", body, 400, "does not know")
	wantOfDevices(t, f, "POST /devices", body, 200, "{}")
	wantOfDevices(t, f, "POST /devices", unlessGone, 200, "{}")
	wantOfDevices(t, f, "DELETE /devices", body, 204, "")
	wantOfDevices(t, f, "DELETE /devices", body, 204, "")
	wantOfDevices(t, f, "POST /devices/test", body, 400, "does not know")
	if log := f.Log.String(); strings.Contains(log, "secret-endpoint") || strings.Contains(log, d.Key) {
		t.Errorf("the log has a secret: %s", log)
	}
}

// Covers R2204, R2205, R2208.
func TestDevicesOutliveARestartButNotTheirGrant(t *testing.T) {
	t.Parallel()
	const grant = "[[grant]]\nname = 'ann'\ntoken = 'ann-token'\nmay = ['observe']\nexpires = 2999-01-01T00:00:00Z\n"
	service, files := pushtest.Start(t), &fixture.Issuer{T: t, Dir: t.TempDir()}
	env := service.Settings(map[string]string{"SLUICE_ACCESS": files.Write("access.toml", grant), "SLUICE_HISTORY": "8MiB", "SLUICE_DATA": t.TempDir()})
	f, d := fixture.StartWithToken(t, env), service.Subscribe()
	wantOfDevices(t, &fixture.Relay{Addr: f.Addr, Token: "ann-token"}, "POST /devices", d.Registration(false, true), 200, `{"until":"2999-01-01T00:00:00Z"}`)
	f.Post(t, pushedQuestion("told"))
	wantPushed(t, d, "told")
	f.Post(t, pushedQuestion("missed"), relaytest.Event{Type: "run.finished", Session: "old", Seq: 1}.JSON())
	fixture.NoError(t, f.Shutdown())

	env["AEP_TOKEN"] = f.Token
	r := fixture.Run(t, fixture.Config(t, env))
	if got := d.Await(); len(got) != 1 || got[0].Count != 2 || !strings.HasPrefix(got[0].Body, "New: ") {
		t.Fatalf("got %+v, want one new question of two", got)
	}
	files.Write("access.toml", "grant = []\n")
	poll.Until(t, "the device's end", func() bool { return strings.Contains(r.Log.String(), "a device gets no more notifications") })
	if got := d.Take(); len(got) > 0 {
		t.Errorf("got %+v", got)
	}
}

// Covers R2216.
func TestOnlyTheRegisteringClusterNodeSends(t *testing.T) {
	t.Parallel()
	nats, service := natstest.Start(t, 1), pushtest.Start(t)
	var nodes [2]*fixture.Relay
	var devices [2]*pushtest.Device
	for i := range nodes {
		nodes[i] = fixture.Start(t, service.Settings(map[string]string{"SLUICE_CLUSTER": nats.URL(), "SLUICE_HISTORY": "8MiB"}))
		nodes[i].AwaitProbe(t, "GET", "/readyz", 200, "ready\n")
		devices[i] = service.Subscribe()
		wantOfDevices(t, nodes[i], "POST /devices", devices[i].Registration(false, false), 200, "{}")
	}
	wantOfDevices(t, nodes[1], "POST /devices/test", devices[0].Registration(false, false), 400, "does not know")
	nodes[1].Post(t, pushedQuestion("s"))
	for _, d := range devices {
		wantPushed(t, d, "s")
	}
	for _, f := range nodes {
		fixture.NoError(t, f.Shutdown())
	}
	if got := append(devices[0].Take(), devices[1].Take()...); len(got) > 0 {
		t.Errorf("a second message: %+v", got)
	}
}
