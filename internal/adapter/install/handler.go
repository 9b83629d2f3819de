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
	Version  string        // the tool's, or "" if it is unknown
}

// handler is one hook entry in a settings file.
type handler struct {
	Type          string `json:"type"`
	Command       string `json:"command"`
	Shell         string `json:"shell,omitempty"`
	Timeout       int64  `json:"timeout"`
	StatusMessage string `json:"statusMessage,omitempty"`
	AsyncRewake   bool   `json:"asyncRewake,omitempty"`
}

// handler returns a hook's entry. Its command repeats the timeout, so that the
// adapter lets go before the tool gives up.
func (t *Target) handler(hook hooks.Hook, e Endpoint) handler {
	timeout := hookTimeout
	switch {
	case hook.MayWait > 0:
		timeout = hook.MayWait
	case hook.Blocks:
		timeout = e.Wait
	case hook.Name == "SessionStart":
		timeout = startTimeout
	}
	h := handler{
		Type: "command", Command: t.commandLine(slices.Concat(e.Command, []string{"--may-wait", units.FormatDuration(timeout)})),
		Timeout: int64(timeout.Seconds()), StatusMessage: hook.StatusMessage, AsyncRewake: hook.Rewakes,
	}
	if hook.Rewakes {
		h.Command += " " + rewakeFlag
	}
	if t.Tool.Layout.Milliseconds {
		h.Timeout = timeout.Milliseconds()
	}
	if t.windows && t.Tool.Layout.NamesShell {
		h.Shell = "powershell"
	}
	return h
}

// commandLine quotes words for the shell that the tool runs its hooks with.
func (t *Target) commandLine(words []string) string {
	powerShell := t.windows && !t.Tool.Layout.GitBash
	escape := strings.NewReplacer(`'`, `'\''`)
	if powerShell {
		escape = strings.NewReplacer(`'`, `''`, `‘`, `‘‘`, `’`, `’’`)
	}
	plain := regexp.MustCompile(`^[\w./:-]+$`)
	var quoted []string
	for _, word := range words {
		if t.windows {
			word = strings.ReplaceAll(word, `\`, "/")
		}
		if !plain.MatchString(word) {
			word = "'" + escape.Replace(word) + "'"
		}
		quoted = append(quoted, word)
	}
	line := strings.Join(quoted, " ")
	if powerShell && line[0] == '\'' {
		return "& " + line // PowerShell takes a quoted program for a string
	}
	return line
}

// owns reports whether n is one of our handlers, wherever the program was when
// it was installed. A pipeline or script that calls the program is the user's.
func (t *Target) owns(n node) bool {
	var h struct{ Command, URL string }
	if n.decode(&h) != nil {
		return false
	}
	const word = `('[^']*'|"[^"]*"|\\.|[^\s'";&|<>])+`
	call := " adapter hook " + t.Tool.Name
	if strings.Contains(h.Command, call) {
		return regexp.MustCompile(`^(& )?` + word + call + `( ` + word + `)*$`).MatchString(h.Command)
	}
	return strings.HasSuffix(h.URL, "/"+t.Tool.Name+urlMark)
}
