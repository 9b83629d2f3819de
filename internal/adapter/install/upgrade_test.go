package install

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

// httpHook is an entry as the first releases wrote it.
const httpHook = `{"hooks":[{"type":"http","url":"http://127.0.0.1:1/hooks/claude-code?via=sluice","headers":{"Authorization":"Bearer old-key"},"timeout":3}]}`

// installed returns the handlers of a settings text, by event.
func (r *rig) installed(text string) map[string][]handler {
	var file struct {
		Hooks map[string][]struct{ Hooks []handler }
	}
	r.must(json.Unmarshal([]byte(text), &file))
	all := map[string][]handler{}
	for event, groups := range file.Hooks {
		for _, group := range groups {
			all[event] = append(all[event], group.Hooks...)
		}
	}
	return all
}

func TestInstallReplacesEveryHTTPHook(t *testing.T) {
	r := newRig(t, "claude-code")
	r.write(fmt.Sprintf(`{"hooks":{"SessionEnd":[%s,%[1]s],"CwdChanged":[%[1]s],"PreCompact":[{"hooks":[{"command":"s adapter hook claude-code"}]}]}}`, httpHook))
	r.install()
	got := r.installed(r.read())
	if strings.Contains(r.read(), "old-key") || len(got["SessionEnd"]) != 2 || got["CwdChanged"][0].Type != "command" {
		t.Errorf("installed %s", r.read())
	}
	if own := got["PreCompact"][0].Command; own != "s adapter hook claude-code" {
		t.Errorf("the user's own command became %q", own)
	}
}

func TestRowsDecideTheEntries(t *testing.T) {
	r := newRig(t, "claude-code")
	r.endpoint.Command = []string{"s", "adapter", "hook", "claude-code"}
	r.target.Tool = &hooks.Tool{Name: "claude-code", Program: r.target.Tool.Program, Layout: r.target.Tool.Layout, Hooks: []hooks.Hook{
		{Name: "Dialog", Blocks: true, MayWait: 12 * time.Hour, StatusMessage: "waiting"},
		{Name: "Stop"},
		{Name: "Stop", Rewakes: true, MayWait: time.Hour},
		{Name: "New", Since: "2.1.358"},
	}}
	entry := func(wait string, seconds int64, message string, rewake bool) []handler {
		return []handler{{"command", "export GODEBUG=; test -x s || exit 0; exec s adapter hook claude-code --may-wait " + wait, "", seconds, message, rewake, ""}}
	}
	f := func(version string, say bool, event string, want []handler, note string) {
		t.Helper()
		r.endpoint.Version, r.endpoint.AllowSay = version, say
		notes := strings.Join(r.install().Notes, "\n")
		if got := r.installed(r.read())[event]; fmt.Sprint(got) != fmt.Sprint(want) || !strings.Contains(notes, note) {
			t.Errorf("version %q, %s: got %v and %q, want %v and %q", version, event, got, notes, want, note)
		}
	}
	f("", false, "Dialog", entry("12h", 43200, "waiting", false), "")
	f("", true, "Stop", append(entry("3s", 3, "", false), entry("1h --rewake", 3600, "", true)...), "")
	f("", false, "Stop", entry("3s", 3, "", false), "")
	f("", false, "New", nil, `"claude --version" gave no version`)
	f("2.1.358", false, "New", entry("3s", 3, "", false), "")
	f("2.1.240", false, "New", nil, "2.1.358, and this is 2.1.240")
	f("2.10.0", false, "New", entry("3s", 3, "", false), "")
}

func TestVersionCheckIsBounded(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs a shell")
	}
	r := newRig(t, "claude-code")
	f := func(script, want string) {
		t.Helper()
		dir := t.TempDir()
		r.must(os.WriteFile(filepath.Join(dir, "claude"), []byte("#!/bin/sh\n"+script), 0o700))
		if got := r.target.Version(t.Context(), r.project+":"+dir); got != want {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
	f("echo 'node 18.0.1 is old'; echo '2.1.358 (Claude Code)'", "2.1.358")
	f("exit 1", "")
	f("exec yes", "")
	defer func(d time.Duration) { versionTimeout = d }(versionTimeout)
	versionTimeout = 10 * time.Millisecond
	f("exec sleep 1000", "")
}

func TestByHandIsWhatInstallWrites(t *testing.T) {
	r := newRig(t, "claude-code")
	r.write(`{"env":{"KEY":"private"}}`)
	text := r.install().ByHand()
	got, want := r.installed(text[strings.Index(text, "{"):]), r.installed(r.read())
	if fmt.Sprint(got) != fmt.Sprint(want) || strings.Contains(text, "private") {
		t.Errorf("by hand: %s", text)
	}
}

func TestCheckFindsHooksOfAnotherMachine(t *testing.T) {
	r := newRig(t, "claude-code")
	program, err := os.Executable()
	r.must(err)
	f := func(key, want string) {
		t.Helper()
		if got := strings.Join(r.target.Check(r.state, key), "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	install := func(program, dir string) {
		r.endpoint.Command = []string{program, "adapter", "hook", "claude-code", "--state-dir", dir}
		r.install()
	}
	f("key", "")
	r.write(`{"hooks":{"Stop":[` + httpHook + `]}}`)
	f("old-key", "")
	f("key", "another adapter's key")
	install(program, r.state)
	f("key", "")
	install(program, r.state+"2")
	f("key", "another state directory")
	install(filepath.Join(r.project, "my tools", "sluice"), r.state)
	f("key", "not a program on this machine")
}

// R2847
func TestHookForMessagesComesAndGoesBesideTheUsersOwn(t *testing.T) {
	const own = "s adapter hook claude-code"
	r := newRig(t, "claude-code")
	r.write(`{"hooks":{"MessageDisplay":[{"hooks":[{"command":"` + own + `"}]}]}}`)
	for _, words := range []bool{false, true, true, false} {
		r.endpoint.Words = words
		r.install()
		got := r.installed(r.read())["MessageDisplay"]
		added := len(got) == 2 && strings.HasSuffix(got[1].Command, " --words")
		if got[0].Command != own || added != words || len(got) > 2 {
			t.Errorf("with messages %v: installed %v", words, got)
		}
	}
}
