package aepcmd

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R1633.
func TestSessionsSayThatTheListMayBeOld(t *testing.T) {
	t.Parallel()
	const notice = "the list may be old: the relay cannot store events"
	data := t.TempDir()
	p := cmdtest.Serve(t, "SLUICE_HISTORY=64MiB", "SLUICE_DATA="+data)
	p.Post(t, cmdtest.Event)
	env := []string{"SLUICE_URL=http://" + p.Addr}
	list := func(code int, stdout, stderr string, args ...string) {
		t.Helper()
		o := sluice.Run(t, strings.NewReader(""), env, args...)
		if o.Code != code || !strings.Contains(o.Stdout, stdout) || !strings.Contains(o.Stderr, stderr) || strings.Contains(o.Stderr, "no session") {
			t.Errorf("%q: exit %d, stdout %q, stderr %q", args, o.Code, o.Stdout, o.Stderr)
		}
	}
	in, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = in.Close() })
	display, tty := cmdtest.Terminal(t)
	screen, lines := startWatch(t, p.Addr, display, tty), startWatch(t, p.Addr, in, out)
	screen(`1 session: 1 active`)
	lines(` active +demo`)

	unlock := testrelay.LockDatabase(t, filepath.Join(data, historystore.FileName))
	var publisher sync.WaitGroup
	defer publisher.Wait()
	publisher.Go(func() {
		asks := relaytest.Event{Type: "attention.requested", Session: "asks"}.JSON()
		if o := sluice.Run(t, strings.NewReader(asks), env, "emit"); o.Code != cmdline.ExitOK {
			t.Errorf("emit: exit %d, stderr %q", o.Code, o.Stderr)
		}
	})
	screen(`OUT OF DATE: ` + notice)
	lines(`^sluice sessions: ` + notice + `$`)
	list(cmdline.ExitFailed, "demo", notice, "sessions")
	list(cmdline.ExitFailed, "", notice, "sessions", "--state", "waiting")
	list(cmdline.ExitUsage, "", "cannot list the sessions: the relay cannot store events", "timeline")

	unlock()
	screen(`2 sessions: 1 waiting`)
	lines(`^sluice sessions: the list is up to date again$`)
	list(cmdline.ExitOK, "asks", "", "sessions")
}
