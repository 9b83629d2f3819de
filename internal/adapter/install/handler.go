package install

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

const (
	// urlMark tells the HTTP hooks of earlier installations from those of other
	// programs on loopback.
	urlMark = "?via=sluice"
	// rewakeFlag tells a hook that waits in the background from its event's other one.
	rewakeFlag = "--rewake"
	// wordsFlag tells our hook for the agent's messages from one that the user has added.
	wordsFlag = "--words"
	// powerShellName is the value of a handler's "shell".
	powerShellName = "powershell"
	// hookTimeout bounds what a hung adapter costs. Codex warns about a longer
	// one for SessionEnd and Interrupt.
	hookTimeout = 3 * time.Second
	// startTimeout allows for starting the adapter.
	startTimeout = 10 * time.Second
)

// Endpoint says how a tool reaches the adapter.
type Endpoint struct {
	Command  []string      // the program, "adapter", "hook", the tool and any flags
	Wait     time.Duration // the timeout of a question, unless its hook has a longer one
	AllowSay bool          // a hook may wait in the background for instructions
	Words    bool          // the agent's messages are published
	Version  string        // the tool's, or "" if it is unknown
}

// gets reports whether an installation adds a hook.
func (e Endpoint) gets(hook hooks.Hook) bool {
	return !hook.Optional && atLeast(e.Version, hook.Since) && (e.AllowSay || !hook.Rewakes) && (e.Words || !hook.Words)
}

// handler is one hook entry in a settings file.
type handler struct {
	Type          string `json:"type"`
	Command       string `json:"command"`
	Shell         string `json:"shell,omitempty"`
	Timeout       int64  `json:"timeout"`
	StatusMessage string `json:"statusMessage,omitempty"`
	AsyncRewake   bool   `json:"asyncRewake,omitempty"`
	PowerShell    string `json:"powershell,omitempty"` // replaces Command in Copilot CLI on Windows
}

// handler returns a hook's entry. Its command repeats the timeout, so that the
// adapter lets go before the tool gives up. The entry replaces the command old, or
// is new if that is "". An old command that inherits GODEBUG goes on doing so,
// because Codex does not run a hook that has changed (R2023).
func (t *Target) handler(hook hooks.Hook, e Endpoint, old string) handler {
	timeout := hookTimeout
	switch {
	case hook.MayWait > 0:
		timeout = hook.MayWait
	case hook.Blocks:
		timeout = e.Wait
	case hook.Name == "SessionStart":
		timeout = startTimeout
	}
	words := slices.Concat(e.Command, []string{"--may-wait", units.FormatDuration(timeout)})
	if hook.Rewakes {
		words = append(words, rewakeFlag)
	}
	if hook.Words {
		words = append(words, wordsFlag)
	}
	_, cleared := cutClearing(old)
	s := t.shell()
	s.keepsGODEBUG = old != "" && !cleared
	h := handler{
		Type: "command", Command: s.hookLine(words...),
		Timeout: int64(timeout.Seconds()), StatusMessage: hook.StatusMessage, AsyncRewake: hook.Rewakes,
	}
	switch {
	case t.readByCopilot():
		h.Command = s.guardedLine(words...)
		if t.windows && !s.powerShell {
			forCopilot := s
			forCopilot.powerShell = true
			h.PowerShell = forCopilot.guardedLine(words...)
		}
	case s.powerShell && hook.Rewakes:
		h.Command += passExitCode
	}
	if t.Tool.Layout.Milliseconds {
		h.Timeout = timeout.Milliseconds()
	}
	// A tool that prefers Git Bash would switch to it once it is installed.
	if s.powerShell && (t.Tool.Layout.NamesShell || t.Tool.Layout.GitBash) {
		h.Shell = powerShellName
	}
	return h
}

// owns reports whether n is one of our handlers, wherever the program was when
// it was installed. A pipeline or script that calls the program is the user's.
func (t *Target) owns(n node) bool {
	var h struct{ Command, URL string }
	if n.decode(&h) != nil {
		return false
	}
	call := " adapter hook " + t.Tool.Name
	if strings.Contains(h.Command, call) {
		return regexp.MustCompile(`^(& )?` + wordPattern + call + `( ` + wordPattern + `)*$`).MatchString(unguarded(h.Command))
	}
	return strings.HasSuffix(h.URL, "/"+t.Tool.Name+urlMark)
}
