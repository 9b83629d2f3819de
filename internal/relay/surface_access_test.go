package relay_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// Covers S2, S47, S54, F52 and F70.
func TestGrantsOpenNoSyncOrFirehoseRoute(t *testing.T) {
	t.Parallel()
	const grant = "token-with-every-right"
	file := filepath.Join(t.TempDir(), "access.toml")
	text := `grant = [{name = "all", token = "` + grant + `", may = ["observe", "publish", "control", "operate"]}]`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	host := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(host.Close)
	// Without a token of their own, the routes do not exist.
	for own, status := range map[string]int{fixture.AdminSecret: 401, "": 404} {
		f := fixture.StartAllSurfaces(t, "SLUICE_ACCESS", file, "FIREHOSE_UPSTREAMS", "ws://"+host.Listener.Addr().String(),
			"FIREHOSE_ADMIN_TOKEN", own, "FIREHOSE_PUBLISH_TOKEN", own, "SYNC_ADMIN_TOKEN", own,
			"SYNC_REGISTRATION_TOKEN", "0123456789abcdef")
		for _, token := range []string{grant, fixture.Token} {
			want := func(method, path, body string, status int) {
				t.Helper()
				fixture.WantStatusText(t, path, f.Do(t, method, f.Bearing(method, path+"?access_token="+token, "Bearer "+token, body)), status, "")
			}
			want("GET", "/.well-known/aep", "", 200)
			want("POST", "/register/"+grant+"/v1/events", fixture.PushBody, 403)
			for _, path := range []string{
				"/v1/admin/compact", "/register/0123456789abcdef/v1/admin/compact", "/admin/firehose/host", "/admin/firehose/account",
				"/firehose/publish", "/firehose/batch", "/firehose/synced", "/firehose/reset", "/firehose/listening",
			} {
				want("POST", path, "{}", status)
			}
		}
	}
}

// Covers S54.
func TestRegistrationTokenIsNotLogged(t *testing.T) {
	t.Parallel()
	const token = "hidden-0123456789"
	f := fixture.StartAllSurfaces(t, "SLUICE_ACCESS_LOG", "on", "SYNC_REGISTRATION_TOKEN", token, "SYNC_BASE_PATHS", "/b")
	paths := []string{"/register/" + token + "/v1/events", "/b/register/hidden-old/v1/events", "/register/" + token, "/" + token + "/v1/events"}
	for _, path := range paths {
		f.PostTo(t, path, fixture.PushBody, "Authorization: Bearer owner")
	}
	// A request is logged after its response.
	poll.Within(poll.Patience, func() bool { return strings.Count(f.Log.String(), "method=POST") >= len(paths) })
	if text := f.Log.String(); strings.Contains(text, "hidden") || !strings.Contains(text, "path=/b/register/***/v1/events status=200") {
		t.Errorf("the log is not masked:\n%s", text)
	}
}

// Covers F52.
func TestFramesAreLimitedPerAddress(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, fixture.FirehoseEnv("FIREHOSE_FRAMES_PER_SECOND", "1", "FIREHOSE_PUBLISH_TOKEN", fixture.PublishSecret))
	publish := f.Bearing("POST", "/firehose/publish", "Bearer "+fixture.PublishSecret, fixture.SizedIdentity(t, 0))
	fixture.WantStatusText(t, "a stranger uses no quota", f.PostTo(t, "/firehose/publish", "x"), 401, "")
	r := f.Do(t, "POST", publish)
	fixture.WantStatusText(t, "the first frame", r, 200, "")
	for i := 0; i < 100 && r.Status == 200; i++ {
		r = f.Do(t, "POST", publish)
	}
	fixture.WantStatusText(t, "over the limit", r, 429, "1 per second (FIREHOSE_FRAMES_PER_SECOND)")
}

// Covers B70.
func TestEventsAreLimitedPerAddress(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_SURFACES": "aepws", "SLUICE_DATA": t.TempDir(), "AEPWS_EVENTS_PER_SECOND": "1"})
	for i := range 100 {
		id := strconv.Itoa(i)
		w := f.AEPWSSocket(t, id) // new connections share the address's limit
		w.Say(fixture.AEPWSDomain("agent:a", id))
		if e, _ := w.Receive(); i > 0 && e.Payload.Error.Code == "internal_error" {
			return
		} else if e.Type != "event.acknowledged" {
			t.Fatalf("event %d: %+v", i, e)
		}
	}
	t.Error("no event was refused")
}
