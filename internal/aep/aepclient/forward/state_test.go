package forward

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const oneHost = "http://one.test/"

// stateRig opens states in one directory. It sends no request.
type stateRig struct {
	t     *testing.T
	dir   string
	token string
	saves int64
}

func (r *stateRig) options(address string) *Options {
	hook, err := NewWebhook(address, "", "", nil)
	if err != nil {
		r.t.Fatal(err)
	}
	o := &Options{Webhook: hook, StateDir: r.dir, Log: func(string) {}}
	o.Follow.Relay = &client.Relay{Base: &url.URL{}, Token: r.token}
	return o
}

// open checks the cursor and the waiting questions that a webhook starts with.
func (r *stateRig) open(address, wantCursor, wantWaiting string) (path string) {
	r.t.Helper()
	o := r.options(address)
	unlock, err := o.openState()
	if err != nil {
		r.t.Fatal(err)
	}
	unlock()
	r.check(o.Follow.State, wantCursor, wantWaiting)
	return o.Follow.State
}

func (r *stateRig) check(path, wantCursor, wantWaiting string) {
	r.t.Helper()
	var state struct{ Cursor string }
	text, _ := os.ReadFile(path)
	_ = json.Unmarshal(text, &state)
	w := waiting{path: path + waitingSuffix}
	if err := w.load(); err != nil {
		r.t.Fatal(err)
	}
	var ids []string
	for _, q := range w.questions {
		whole, err := q.read()
		if err != nil {
			r.t.Fatal(err)
		}
		e, _ := whole.parse()
		ids = append(ids, e.ID)
	}
	if got := strings.Join(ids, " "); state.Cursor != wantCursor || got != wantWaiting {
		r.t.Errorf("cursor %q with %q waiting, want %q with %q", state.Cursor, got, wantCursor, wantWaiting)
	}
}

// save writes a state that is newer than all others, and does not say when it caught up.
func (r *stateRig) save(path, cursor string) {
	r.saves++
	if err := os.WriteFile(path, fmt.Appendf(nil, `{"sluice_tail":1,"cursor":%q}`, cursor), 0o600); err != nil {
		r.t.Fatal(err)
	}
	if err := os.Chtimes(path, time.Time{}, time.Now().Add(time.Duration(r.saves)*time.Minute)); err != nil {
		r.t.Fatal(err)
	}
}

// ask adds a waiting question that names neither its token nor its webhook.
func (r *stateRig) ask(path, id string) {
	w := waiting{path: path + waitingSuffix}
	if err := w.load(); err != nil {
		r.t.Fatal(err)
	}
	if err := w.insert(waitingQuestion{Event: []byte(relaytest.Event{Type: QuestionType, Session: "s", ID: id}.JSON())}); err != nil {
		r.t.Fatal(err)
	}
}

// Covers R4895 and R4896.
func TestANewStateContinuesThatOfItsWholeHost(t *testing.T) {
	r := &stateRig{t: t, dir: t.TempDir()}
	shared := filepath.Join(r.dir, digest(r.options(oneHost).Follow.Relay.String(), "", "one.test")[:12]+".json")
	r.save(shared, "shared")
	r.ask(shared, "q")

	r.open("http://two.test/", "", "")
	own := r.open(oneHost+"a", "shared", "q")
	r.check(shared, "shared", "")

	if err := os.Remove(own); err != nil {
		t.Fatal(err)
	}
	r.open(oneHost+"a", "", "q")
}

// Covers R4896.
func TestWaitingQuestionsStayWithTheirToken(t *testing.T) {
	r := &stateRig{t: t, dir: t.TempDir(), token: "blue"}
	shared := r.open(oneHost+"shared", "", "")
	r.save(shared, "blue")
	r.ask(shared, "b")

	r.token = "green"
	r.open(oneHost+"shared", "blue", "b")
	r.save(shared, "green")
	r.ask(shared, "g")

	r.open(oneHost+"green", "green", "g")
	r.token = "blue"
	r.open(oneHost+"blue", "blue", "b")
	r.token = "red"
	r.open(oneHost+"red", "green", "")
	r.check(shared, "green", "b g")
}

// Covers R4896.
func TestATokenThatJoinsAnotherWebhookKeepsItsCursor(t *testing.T) {
	r := &stateRig{t: t, dir: t.TempDir(), token: "green"}
	green := r.open(oneHost+"green", "", "")
	r.save(green, "behind")
	r.ask(green, "g")

	r.token = "blue"
	r.save(r.open(oneHost+"blue", "behind", ""), "ahead")

	r.token = "green"
	r.open(oneHost+"blue", "behind", "g")
}

// Covers R4895.
func TestAnInterruptedSwitchOfTokensIsCompleted(t *testing.T) {
	for next, want := range map[string]string{"blue": "blue", "green": "green", "new": "blue"} {
		r := &stateRig{t: t, dir: t.TempDir(), token: "blue"}
		state := r.open(oneHost, "", "")
		r.save(state, "blue")
		r.token = "green"
		r.save(r.open(oneHost, "blue", ""), "green")
		r.token = "blue"
		r.save(r.open(oneHost, "blue", ""), "blue")
		r.token = "green"
		r.save(r.open(oneHost, "green", ""), "green")

		if err := park(state, originOf(state).token); err != nil {
			t.Fatal(err)
		}
		r.token = next
		r.open(oneHost, want, "")
	}
}

// Covers R4895.
func TestChangingTokensLeaveBoundedFilesAndAStandingTokensState(t *testing.T) {
	r := &stateRig{t: t, dir: t.TempDir(), token: "standing"}
	state := r.open(oneHost, "", "")
	r.save(state, "standing")
	r.token = "other"
	r.open(oneHost, "standing", "")
	r.token = "standing"
	r.open(oneHost, "standing", "")
	for i := range maxParked + 10 {
		r.save(parkedPath(state, fmt.Sprint(i)), "passing")
	}

	r.token = "new"
	r.save(r.open(oneHost, "standing", ""), "ahead")
	// Each parked state has a record of its use, and so may the current one, beside its origin and lock.
	if files, _ := os.ReadDir(r.dir); len(files) > 2*maxParked+4 {
		t.Errorf("%d files", len(files))
	}
	r.token = "standing"
	r.open(oneHost, "standing", "")
}
