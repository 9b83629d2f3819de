//go:build linux

package adapter

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func (r *rig) order(command string) {
	r.Helper()
	r.send(relaytest.Command(command, "s1").JSON())
	r.expect("control.accepted", "")
}

// call posts a PreToolUse that may wait, and returns once it is published.
func (r *rig) call(mayWait time.Duration, command string) <-chan string {
	r.Helper()
	replies := make(chan string, 1)
	go func() {
		reply, err := r.HookFrom(r.Context(), hooks.Origin{MayWait: mayWait}, testTool, payload("PreToolUse", command))
		if err != nil {
			reply = []byte(err.Error())
		}
		replies <- string(reply)
	}()
	r.expect("tool.requested", "")
	return replies
}

func TestPausedCallWaitsForResumeOrIsCancelled(t *testing.T) {
	r := newRig(t).withRelay(testToken).start()
	<-r.call(time.Hour, "make")
	r.order("control.pause")
	replies := r.call(time.Hour, "grep PermissionRequest") // looks like a question
	r.hook("PostToolUse", "make")
	r.expect("tool.completed", "")
	if len(replies) > 0 {
		t.Fatalf("a paused call got the reply %q", <-replies)
	}
	r.order("control.resume")
	if reply := <-replies; reply != "" {
		t.Errorf("after resume: %s", reply)
	}
	for _, mayWait := range []time.Duration{20 * time.Millisecond, time.Hour} {
		r.hook("UserPromptSubmit", "")
		<-r.call(time.Hour, "make")
		r.order("control.pause")
		if replies = r.call(mayWait, "make"); mayWait == time.Hour {
			r.stop()
		}
		if reply := <-replies; !strings.Contains(reply, `"continue":false`) || !strings.Contains(reply, `"deny"`) {
			t.Errorf("a call that may wait %v got %q", mayWait, reply)
		}
	}
}

func TestHookOfAnotherSessionDoesNotWaitForTheWorker(t *testing.T) {
	s := newSteering()
	s.sessions.Store(&[]string{"s1"})
	if s.mayAffect([]byte(`{"session_id":"s2"}`)) || !s.mayAffect([]byte(`{"session_id":"s1"}`)) {
		t.Error("mayAffect does not tell the sessions apart")
	}
}

func TestCodexQueueGetsTheTextAsOneValue(t *testing.T) {
	dir := t.TempDir()
	const script = "#!/bin/sh\nprintf '<%s>' \"$@\" \"$AEP_TOKEN\" >&2\nexit 1\n"
	must(t, os.WriteFile(filepath.Join(dir, "codex"), []byte(script), 0o700))
	t.Setenv("PATH", dir)
	t.Setenv("AEP_TOKEN", testToken)
	var err error
	poll.Until(t, "the script to be closed in all processes", func() bool {
		err = queueInCodex(t.Context(), hooks.Message{Session: "s", Text: "--help $HOME 'a b'"})
		return err == nil || !strings.Contains(err.Error(), "text file busy")
	})
	if err == nil || !strings.HasSuffix(err.Error(), "<queue><--thread=s><--message=--help $HOME 'a b'><>") {
		t.Errorf("error = %v", err)
	}
}
