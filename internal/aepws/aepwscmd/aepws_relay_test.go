package aepwscmd

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// What emit reads and tail prints: lines, JSON, cursors, filters, with the
// status of each.
func TestAEPWS(t *testing.T) {
	p := cmdtest.Serve(t, "SLUICE_SURFACES=aepws", "AEPWS_TOKEN="+cmdtest.Secret, "SLUICE_DATA="+t.TempDir())
	env := []string{"SLUICE_URL=ws://" + p.Addr, "AEPWS_TOKEN=" + cmdtest.Secret}
	f := func(name string, code int, stdout, stderr, stdin string, args ...string) {
		t.Helper()
		o := agentOf(t, stdin, env, args...)
		if o.Code != code || !regexp.MustCompile(stdout).MatchString(o.Stdout) || !regexp.MustCompile(stderr).MatchString(o.Stderr) {
			t.Errorf("%s: exit %d, want %d\n%q\nwant %s\nstderr %q, want %s", name, o.Code, code, o.Stdout, stdout, o.Stderr, stderr)
		}
	}
	const one = `{"id":"e1","type":"task.progress","source":"s","created_at":"2026-01-02T15:04:05Z","payload":{"text":"\u001b[2J","n":1.10}}`
	const two = `{"type":"tool.call.failed","target":"planner","payload":{"n":2}}`
	f("emit", cmdline.ExitOK, `^$`, `^sluice agent emit: 2 events acknowledged, 0 sent as best_effort, 0 refused, .*\n$`, one+"\n"+two, "emit", "-")
	f("emit again", cmdline.ExitOK, `^$`, `1 events acknowledged`, "", "emit", cmdtest.File(t, "one", one))
	f("emit without answers", cmdline.ExitOK, `^$`, `0 events acknowledged, 1 sent as best_effort`, two, "emit", "--mode", "best_effort", "--source", "x", "-")
	f("refused", cmdline.ExitRefused, `^$`, `^((stdin:2: invalid_envelope: payload is missing|stdin:1: invalid_envelope: duplicate_id: .*)\n){2}`,
		strings.Replace(one, "1.10", "3", 1)+"\n"+`{"type":"a.b"}`, "emit", "-")
	f("lines", cmdline.ExitOK, `^1 +2026-01-02T15:04:05.000Z task.progress +s n=1.10 text=.*\\x1b\[2J.*\n2 .* tool.call.failed +sluice-agent-emit -> planner n=2\n$`,
		`^$`, "", "tail", "--cursor", "start:0", "--count", "2")
	f("json", cmdline.ExitOK, `^{.*"id":"e1",.*"text":"\\u001b\[2J","n":1.10}.*"cursor":"e1:1".*}\n$`, `^$`, "", "tail", "--cursor", "start:0", "--count", "1", "--json")
	f("filter", cmdline.ExitOK, `^2 `, `^$`, "", "tail", "--cursor", "start:0", "--count", "1", "--type", "tool.*", "--target", "planner", "--mode", "replayable")
	f("rejected", cmdline.ExitFailed, `^$`, `^sluice: agent tail: the relay refuses: subscription_rejected: types: `, "", "tail", "--type", "mem*")
	f("gap", cmdline.ExitOK, `^1 `, `events after the cursor are missing: cursor_in_future.*\n.*incomplete: 1 gaps`, "", "tail", "--cursor", "e:99", "--count", "1")
	f("elsewhere", cmdline.ExitFailed, `^$`, `404 Not Found: .*there is no agents' WebSocket`, "", "tail", "--url", "ws://"+p.Addr+"/none")
	file := filepath.Join(t.TempDir(), "cursor")
	for _, n := range []string{"1", "2"} {
		o := agentOf(t, "", env, "tail", "--cursor", "start:0", "--cursor-file", file, "--count", "1")
		if text, err := os.ReadFile(file); err != nil || !strings.HasSuffix(string(text), ":"+n+"\n") || !strings.HasPrefix(o.Stdout, n+" ") {
			t.Errorf("cursor file: %q, %v, %q", text, err, o.Stdout)
		}
	}
	env[1] = "AEPWS_TOKEN=wrong"
	f("wrong token", cmdline.ExitFailed, `^$`, `^sluice: agent tail: the relay refuses with 401 Unauthorized: .*; see --token-file`, "", "tail")
}

// A reader of the pipe that has seen enough ends tail with 0 and no word.
func TestAEPWSTailBrokenPipe(t *testing.T) {
	p := cmdtest.Serve(t, "SLUICE_SURFACES=aepws", "SLUICE_DATA="+t.TempDir())
	env := []string{"SLUICE_URL=ws://" + p.Addr, "AEPWS_TOKEN="}
	cmd, stderr := cmdtest.Command(t, env, "aepws", "tail", "--cursor", "start:0")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	emit := func() {
		t.Helper()
		if o := agentOf(t, `{"type":"a.b","payload":{}}`, env, "emit", "-"); o.Code != cmdline.ExitOK {
			t.Fatal(o.Stderr)
		}
	}
	emit()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	one := make([]byte, 2)
	if _, err := io.ReadFull(out, one); err != nil || string(one) != "1 " {
		t.Fatalf("%q, %v", one, err)
	}
	_ = out.Close()
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	poll.Until(t, "tail ends", func() bool {
		emit()
		return len(ended) > 0
	})
	if err := <-ended; err != nil || strings.Count(stderr.String(), "\n") > 1 {
		t.Errorf("%v, %q", err, stderr)
	}
}
