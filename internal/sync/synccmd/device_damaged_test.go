package synccmd

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// damagingProxy returns the URL of a proxy that damages the next n pages.
func damagingProxy(t *testing.T, relay string, n *atomic.Int64) string {
	t.Helper()
	target, err := url.Parse(relay)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ModifyResponse = func(r *http.Response) error {
		body, err := io.ReadAll(r.Body)
		_ = r.Body.Close()
		if bytes.Contains(body, []byte("ciphertext")) && n.Add(-1) >= 0 {
			body = bytes.ReplaceAll(body, []byte(`"createdAt":"2`), []byte(`"createdAt":"3`))
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		return err
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return server.URL
}

// D40, D41: damage in transit is repaired by the same sync. Lasting damage fails
// the sync and is listed until the user accepts it.
func TestDeviceDamaged(t *testing.T) {
	_, relay := syncRelay(t, t.TempDir())
	var pages atomic.Int64
	one, two := restored(t, "one", relay), restored(t, "two", damagingProxy(t, relay, &pages))
	f := func(code int, stdout, stderr string, args ...string) {
		t.Helper()
		wantDevice(t, args[0], deviceIn(t, two, "", args...), code, stdout, stderr)
	}
	mustDevice(t, one, "", "put", "notes", "a", `{}`, "--sync")
	pages.Store(1)
	f(cmdline.ExitOK, "rows changed 1, refused 1\n$", "^$", "sync")

	mustDevice(t, one, "", "put", "notes", "b", `{}`, "--sync")
	pages.Store(100)
	f(cmdline.ExitFailed, "missing 1", "events are missing: .*sluice device damaged", "sync")
	f(cmdline.ExitFailed, `(?s)"ok": false.*"missing": 1`, "not in sync", "sync", "--json")
	f(cmdline.ExitOK, "incomplete, 1 missing", "^$", "status")
	f(cmdline.ExitOK, `^missing +\d+-.*: bad_tag at http.*retries 2\n$`, "^$", "damaged")
	f(cmdline.ExitOK, `"reason":"bad_tag".*"accepted":true`, "as lost: 1", "damaged", "--accept", "--json")
	f(cmdline.ExitOK, "rows changed 0\n$", "^$", "sync")
	f(cmdline.ExitOK, ": synced", "^$", "status")
}
