package agenttest

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// Window is a tool in a terminal. Each has its own tmux server, so that it gets
// the World's current Env.
type Window struct {
	w       *World
	tool    Tool
	project string
	socket  string
}

// keyPause separates keys. The tools take quick keys for pasted text, and
// ignore keys just after a dialog opens. Nothing on the screen tells when that ends.
const keyPause = 400 * time.Millisecond

const codexReview = "Hooks need review"

// Window starts a tool in one of the Projects, and waits until it takes a
// prompt. If Codex asks whether to trust the hooks, it agrees.
func (w *World) Window(tool Tool, project string, args ...string) *Window {
	w.Helper()
	win := w.OpenWindow(tool, project, args...)
	if hooks := w.codexHooks(project); tool.Name == Codex.Name && hooks != "" && hooks != w.trustedHooks {
		win.AwaitText(codexReview)
		win.Press("2", "Enter")
		w.Await("the end of Codex's review", func() bool { return !win.Shows(codexReview) })
		w.trustedHooks = hooks
	}
	win.AwaitText(tool.ready)
	return win
}

// codexHooks returns the text of the hook files that Codex reads in a project.
func (w *World) codexHooks(project string) string {
	return w.Shell(`cat "${CODEX_HOME:-.codex}/hooks.json" ` + project + `/.codex/hooks.json 2>/dev/null || true`)
}

// OpenWindow is like Window, but neither waits nor answers anything.
func (w *World) OpenWindow(tool Tool, project string, args ...string) *Window {
	w.Helper()
	win := &Window{w: w, tool: tool, project: project, socket: w.root + "/tmux" + strconv.Itoa(len(w.windows))}
	win.tmux(slices.Concat([]string{
		"set-option", "-g", "remain-on-exit", "on", ";", // keeps the last screen
		"new-session", "-d", "-x", "160", "-y", "50", "-c", w.Path(project), "env", tool.command,
	}, tool.flags, args)...)
	w.windows = append(w.windows, win)
	return win
}

// Terminal runs sluice in a window, without the relay's URL and token.
func (w *World) Terminal(args ...string) *Window {
	w.Helper()
	return w.OpenWindow(Tool{Name: "sluice", command: "sluice"}, Projects[0], args...)
}

// TrustCodexHooks trusts the installed hooks as a user does, in a window.
func (w *World) TrustCodexHooks() {
	w.Helper()
	w.Window(Codex, Projects[0]).Close()
}

// Play enters the prompt of a new script, and returns it once the model has received it.
func (win *Window) Play(steps ...scriptmodel.Step) (prompt string) {
	w := win.w
	w.Helper()
	prompt = w.Model.Script(steps...)
	win.Type(prompt)
	w.Await("the model to receive "+prompt, func() bool { return w.Model.Turns(prompt) > 0 })
	return prompt
}

// Type types a line and presses Enter.
func (win *Window) Type(line string) {
	win.w.Helper()
	time.Sleep(keyPause)
	screen := win.Screen()
	head := commandHead.FindString(line)
	typed := ""
	for _, keys := range []string{head, line[len(head):]} {
		if keys == "" {
			continue
		}
		win.tmux("send-keys", "-l", "--", keys)
		typed += keys
		echo := strings.TrimSpace(typed)
		before := strings.Count(screen, echo)
		win.w.Await("the echo of "+echo, func() bool { return strings.Count(win.Screen(), echo) > before })
	}
	win.Press("Enter")
}

// commandHead matches a slash command up to its next slash. Until Codex has
// shown the head, its menu may be open, where a slash completes the command.
var commandHead = regexp.MustCompile(`^/[^/]*`)

// Press presses keys, by tmux's names: "Enter", "Escape", "Down", "BTab", "C-c", "2".
func (win *Window) Press(keys ...string) {
	win.w.Helper()
	for _, key := range keys {
		time.Sleep(keyPause)
		win.tmux("send-keys", key)
	}
}

// Screen returns the text in the window, or "" after Close.
func (win *Window) Screen() string {
	out, err := win.w.output(nil, "tmux", "-S", win.socket, "capture-pane", "-p", "-J")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(trailingSpaces.ReplaceAllString(out, ""))
}

var trailingSpaces = regexp.MustCompile(`(?m) +$`)

// Shows reports whether the screen matches a regular expression.
func (win *Window) Shows(pattern string) bool {
	return regexp.MustCompile(pattern).MatchString(win.Screen())
}

// AwaitText waits until the screen matches a regular expression.
func (win *Window) AwaitText(pattern string) {
	win.w.Helper()
	win.w.Await(win.tool.Name+" to show "+pattern, func() bool { return win.Shows(pattern) })
}

// AwaitFinished waits until the screen shows the end of a prompt's script.
func (win *Window) AwaitFinished(prompt string) {
	win.w.Helper()
	win.AwaitText(scriptmodel.Finished(prompt))
}

// Kill sends SIGKILL to the tool. Codex's daemon lives on.
func (win *Window) Kill() {
	win.w.Helper()
	pid, err := strconv.Atoi(strings.TrimSpace(win.tmux("list-panes", "-F", "#{pane_pid}")))
	win.w.must(err)
	win.w.kill(pid)
}

// Close closes the terminal, which sends SIGHUP.
func (win *Window) Close() {
	win.w.Helper()
	win.tmux("kill-server")
}

func (win *Window) tmux(args ...string) string {
	win.w.Helper()
	out, err := win.w.output(nil, "tmux", append([]string{"-u", "-f", "/dev/null", "-S", win.socket}, args...)...)
	if err != nil {
		win.w.Fatalf("tmux %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}
