//go:build linux

package adapter

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/test/poll"
)

func TestWaits(t *testing.T) {
	const minute, long, away = time.Minute, hooks.DialogWait, AwayWait
	f := func(s Settings, mayWait time.Duration, p Presence, after, during, never time.Duration) {
		t.Helper()
		if got, want := s.waits(mayWait, p), (hooks.Waits{after, during, never}); got != want {
			t.Errorf("%+v, hook limit %v, %q: waits %v, want %v", s, mayWait, p, got, want)
		}
	}
	s := DefaultSettings()
	f(s, 0, "", minute, minute, minute)
	s.Upgrade()
	f(s, 0, "", minute, minute, 0) // a hook that was not installed again
	f(s, 0, Away, away, away, 0)
	f(s, long+minute, "", minute, long, 0)
	f(s, long+minute, Here, 0, long, 0)
	f(s, long+minute, Away, away, long, 0)
	f(s, 10*time.Second, "", 9*time.Second, 9*time.Second, 0)
	s.QuestionTimeoutGiven, s.HeadlessWait = true, true
	f(s, long+minute, "", minute, minute, minute)
	f(s, long+minute, Here, 0, minute, 0)
	s.QuestionTimeout = 0
	f(s, long+minute, "", 0, 0, 0)
	f(s, HookTimeout, Away, away, away, away)
}

func TestQwenCodeIsNotHeldBeyondItsOwnLimit(t *testing.T) {
	w := &worker{agent: "qwen-code", server: &server{cfg: Config{Settings: DefaultSettings()}}}
	if got := w.waits(&hold{}, Away)[hooks.DialogAfter]; got <= 0 || got >= time.Minute {
		t.Errorf("the hook waits %v", got)
	}
}

func TestHereLetsGoAndAwayHolds(t *testing.T) {
	r := newRig(t).withRelay(testToken)
	r.cfg.QuestionTimeout, r.origin = 0, hooks.Origin{Embedded: true}
	must(t, SavePresence(r.cfg.Dir, Away))
	question, reply := r.start().ask(t.Context())
	must(t, SavePresence(r.cfg.Dir, Here))
	wantNoDecision(t, reply)
	r.expectAskedAgain(question)
	r.hook("PermissionRequest", "ls")
	r.expect("attention.requested", `["oob"]`)
	for _, p := range []Presence{Here, "", ""} {
		must(t, SavePresence(r.cfg.Dir, p))
		if got := r.status().Presence; got != p {
			t.Errorf("presence %q, want %q", got, p)
		}
	}
}

// R1460
func TestStatusIsCheckedBeforeAnAnswer(t *testing.T) {
	old := watchInterval
	watchInterval = time.Hour
	t.Cleanup(func() { watchInterval = old })
	r := newRig(t).withRelay(testToken)
	r.origin.StatusFile = filepath.Join(t.TempDir(), "1.json")
	question, reply := r.start().ask(t.Context())
	changed := strconv.FormatInt(time.Now().UnixMilli()+1, 10)
	must(t, os.WriteFile(r.origin.StatusFile, []byte(`{"status":"busy","statusUpdatedAt":`+changed+`}`), 0o600))
	r.send(answer(question, "deny"))
	r.expect("attention.resolved", "dismissed")
	r.expect("control.rejected", "invalid")
	wantNoDecision(t, reply)
}

func TestKilledAgentIsFoundAfterARestart(t *testing.T) {
	shorten(t, &watchInterval)
	agent := exec.CommandContext(t.Context(), "sleep", "600")
	must(t, agent.Start())
	r := newRig(t)
	r.origin = FindOrigin(testTool, func(name string) string {
		return map[string]string{"CLAUDE_PID": strconv.Itoa(agent.Process.Pid)}[name]
	})
	r.start().stop()
	r.origin = hooks.Origin{}
	r.start()
	open := func() int { return r.status().Tools[0].Sessions }
	poll.Until(t, "the session", func() bool { return open() == 1 })
	must(t, agent.Process.Kill())
	poll.Until(t, "the end of the session", func() bool { return open() == 0 })
	_ = agent.Wait()
}
