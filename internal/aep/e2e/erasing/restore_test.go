package erasing

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/released"
)

// ask asks under a key, expects a state, and returns the question's session.
func (n *node) ask(key, taker, state string) (session string) {
	n.t.Helper()
	const data = `{"kind":"permission","prompt":"Refund?","options":[{"id":"allow","label":"Allow"},{"id":"deny","label":"Deny"}]}`
	body := fmt.Sprintf(`{"session":"job","key":%q,"agent":"refunds","capture":"full","taker":%q,"data":%s}`, key, taker, data)
	var r *relaytest.Response
	poll.Until(n.t, "the relay answers", func() bool {
		r = n.do("acme", "POST /questions", body)
		return r.Status != http.StatusServiceUnavailable
	})
	fixture.WantStatusText(n.t, "asking under "+key, r, http.StatusOK, fmt.Sprintf(`"state":%q`, state))
	return fixture.Submatch(n.t, `"session":"([^"]+)"`, string(r.Body))
}

// wantRun runs a program with the node's settings, and expects an exit code and a text.
func (n *node) wantRun(program, line string, code int, text string) {
	n.t.Helper()
	cmd := process.Command(program, strings.Fields(line), n.settings...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), text) {
		n.t.Fatalf("%s: %v: %s\nwant exit code %d and %q", line, err, out, code, text)
	}
}

// askThree leaves a question open, one allowed and one denied.
func (n *node) askThree() {
	n.t.Helper()
	n.ask("open", "first", "open")
	for _, option := range []string{"allow", "deny"} {
		session := n.ask(option, "first", "open")
		n.wantRun(program, fmt.Sprintf("control respond --url http://%s --session %s --option %s --yes", n.Addr, session, option), 0, "accepted")
	}
	fixture.NoError(n.t, n.Stop())
}

// takeAllow shows that a restart voids nothing.
func (n *node) takeAllow() {
	n.t.Helper()
	n.start(program).ask("open", "first", "open")
	n.ask("allow", "first", "answered")
	fixture.NoError(n.t, n.Stop())
}

func (n *node) wantVoided() {
	n.t.Helper()
	n.start(program).ask("allow", "second", "void")
	n.ask("open", "second", "void")
	n.ask("deny", "second", "answered")
	n.ask("new", "second", "open")
}

// Covers R5005.
func TestRestoreVoidsLiveQuestions(t *testing.T) {
	t.Parallel()
	n := newNode(t, withHistory).start(program)
	backup := filepath.Join(t.TempDir(), "backup.db")
	n.askThree()
	n.wantRun(program, "history backup "+backup, 0, "Copied")
	n.takeAllow()
	n.wantRun(program, "history void", 78, "for a cluster")
	n.wantRun(program, "history restore "+backup, 0, "Restored")
	n.wantVoided()
}

// Covers R5001 and R5005.
func TestAnOldReleaseNeitherLosesAnAllowNorRepeatsItsTake(t *testing.T) {
	t.Parallel()
	old := released.Program(t, released.Previous)
	n := newNode(t, withHistory).start(program)
	goBack := func() {
		n.start(old).publish("acme", formerMark)
		fixture.NoError(t, n.Stop())
	}
	backup := filepath.Join(t.TempDir(), "backup.db")
	n.askThree()
	goBack()
	n.wantRun(old, "history backup "+backup, 0, "Copied")
	n.takeAllow()
	goBack()
	n.start(program).ask("allow", "second", "taken")
	fixture.NoError(t, n.Stop())
	n.wantRun(old, "history restore "+backup, 0, "Restored")
	n.wantVoided()
}

// Covers R5005.
func TestVoidEndsTheLiveQuestionsOfARestoredCluster(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 1)
	server, backup := c.Servers[0], t.TempDir()
	copyOffline := func(to, from string) {
		server.Stop()
		fixture.NoError(t, os.RemoveAll(to))
		fixture.NoError(t, os.CopyFS(to, os.DirFS(from)))
		server.Start()
		c.WaitReady()
	}
	n := newNode(t, withHistory, "SLUICE_CLUSTER="+c.URL()).start(program)
	n.wantRun(program, "history void", 1, "KV_sluice_questions")
	n.askThree()
	copyOffline(backup, server.Dir)
	n.takeAllow()
	copyOffline(server.Dir, backup)
	n.wantRun(program, "history void", 0, "voided: 2.")
	n.wantRun(program, "history void", 0, "voided: 0.")
	n.wantVoided()
}
