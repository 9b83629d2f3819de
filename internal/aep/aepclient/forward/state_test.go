package forward

import (
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// stateRig opens states in one directory. It sends no request.
type stateRig struct {
	t     *testing.T
	dir   string
	token string
	saves int64
}

// options returns those of the webhook at address, which is read from file unless that is "".
func (r *stateRig) options(address, file string) *Options {
	hook, err := NewWebhook(address, "", "", nil)
	if err != nil {
		r.t.Fatal(err)
	}
	if file != "" {
		hook = hook.WithFile(file, address)
	}
	o := &Options{Webhook: hook, StateDir: r.dir, Log: func(string) {}}
	o.Follow.Relay = &client.Relay{Base: &url.URL{}, Token: r.token}
	return o
}

// open checks the state and the waiting questions that a webhook starts with.
func (r *stateRig) open(address, file, wantState, wantWaiting string) (path string) {
	r.t.Helper()
	o := r.options(address, file)
	unlock, err := o.openState()
	if err != nil {
		r.t.Fatal(err)
	}
	unlock()
	r.check(o.Follow.State, wantState, wantWaiting)
	return o.Follow.State
}

func (r *stateRig) check(path, wantState, wantWaiting string) {
	r.t.Helper()
	state, _ := os.ReadFile(path)
	waiting, _ := os.ReadFile(path + waitingSuffix)
	if string(state) != wantState || string(waiting) != wantWaiting {
		r.t.Errorf("state %q with %q waiting, want %q with %q", state, waiting, wantState, wantWaiting)
	}
}

// save writes a file that is newer than all others.
func (r *stateRig) save(path, text string) {
	r.saves++
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
	at := time.Now().Add(time.Duration(r.saves) * time.Hour)
	if err := os.Chtimes(path, at, at); err != nil {
		r.t.Fatal(err)
	}
}

// Covers R4895 and R4896.
func TestANewStateStartsFromItsHostsLatest(t *testing.T) {
	r := &stateRig{t: t, dir: t.TempDir()}
	const host, other = "http://one.test/", "http://two.test/"
	shared := filepath.Join(r.dir, digest(r.options(host, "").Follow.Relay.String(), "", "one.test")[:12]+".json")
	r.save(shared, "1.11")
	r.save(shared+waitingSuffix, "q")

	r.open(other, "", "", "")
	filed := r.open(host+"a", "hook", "1.11", "q")
	r.check(shared, "1.11", "")
	r.save(filed, "filed")
	direct := r.open(host+"b", "", "filed", "")
	r.save(direct, "direct")
	r.save(direct+waitingSuffix, "p")

	absolute, _ := filepath.Abs("hook")
	r.open(other+"moved", absolute, "filed", "q")

	unlock, err := lockState(direct)
	if err != nil {
		t.Fatal(err)
	}
	r.open(host+"beside-a-running-one", "", "direct", "")
	unlock()
	rotated := r.open(host+"rotated", "", "direct", "p")
	r.check(direct, "direct", "")

	if err := os.Remove(rotated); err != nil {
		t.Fatal(err)
	}
	r.open(host+"rotated", "", "", "p")
}

// Covers R4896.
func TestWaitingQuestionsStayWithTheirToken(t *testing.T) {
	const host = "http://one.test/"
	r := &stateRig{t: t, dir: t.TempDir(), token: "expired"}
	r.open(host+"blue", "", "", "")
	r.token = "blue"
	blue := r.open(host+"blue", "", "", "")
	r.save(blue, "cursor")
	r.save(blue+waitingSuffix, "q")

	r.token = "green"
	r.open(host+"green", "", "cursor", "")
	r.check(blue, "cursor", "q")

	r.token = "blue"
	r.open(host+"rotated", "", "cursor", "q")
}

// Covers R4896.
func TestARotatedWebhookPrefersItsTokensState(t *testing.T) {
	const host = "http://one.test/"
	r := &stateRig{t: t, dir: t.TempDir(), token: "blue"}
	blue := r.open(host+"blue", "", "", "")
	r.save(blue, "stopped")
	r.save(blue+waitingSuffix, "q")

	r.token = "green"
	r.save(r.open(host+"green", "", "stopped", ""), "ahead")

	r.token = "blue"
	r.open(host+"rotated", "", "stopped", "q")
	r.token = "new"
	r.open(host+"third", "", "ahead", "")
}
