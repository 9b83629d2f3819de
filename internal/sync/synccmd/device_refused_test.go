package synccmd

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// D47: a script must not take a refused file for a stored one.
func TestRefusedFileFailsEverySync(t *testing.T) {
	_, url := syncRelay(t, t.TempDir(), "MAX_OWNER_BYTES=20000")
	one, two := restored(t, "one", url), restored(t, "two", url)
	blob := strings.TrimSpace(expect(t, one, strings.Repeat("x", 30_000), "attach --sync -", exitFailed, ".", "no room for it"))
	named := `file "` + blob + `" was not sent`
	expect(t, one, "", "sync --json", exitFailed, `"ok": ?false`, named)
	expect(t, one, "", "put notes a {} --sync", exitFailed, "^$", named)
	mustDevice(t, two, "", "sync")
	expect(t, two, "", "get notes a", exitOK, "{}", "")
	expect(t, one, "", "delete --sync -- blob "+blob, exitOK, "", "")
}

// D48: the message has the address to add, and no secret.
func TestRedirectNamesItsTarget(t *testing.T) {
	const token = "0123456789abcdef0123456789abcdef"
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("%s was followed", r.URL)
	}))
	defer other.Close()
	moved := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, other.URL+r.URL.RequestURI(), http.StatusMovedPermanently)
	}))
	defer moved.Close()
	dir := restored(t, "one", moved.URL+"/register/"+token)
	mustDevice(t, dir, "", "put", "notes", "a", "{}")
	o := deviceIn(t, dir, "", "sync")
	wantDevice(t, "sync", o, exitFailed, "not finished", "redirected to "+other.URL+`/register/\*\*\*, .*relay add`)
	if n := strings.Count(o.Stderr, "redirected to"); n != 1 {
		t.Errorf("the redirect is named %d times: %s", n, o.Stderr)
	}
	if strings.Contains(o.Stdout+o.Stderr, token) {
		t.Errorf("the registration token is shown: %s", o.Stderr)
	}
	compact := runSync(t, map[string]string{envAdminToken: token}, "compact", "--url", moved.URL)
	wantSync(t, "compact", compact, exitFailed, "", "redirected to "+other.URL)
}
