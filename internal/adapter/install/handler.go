package install

import (
	"regexp"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

const (
	// urlMark tells our URLs from those of other programs on loopback.
	urlMark = "?via=sluice"
	// hookTimeout bounds what a hung adapter costs. Codex warns about a longer
	// one for SessionEnd and Interrupt.
	hookTimeout = 3 * time.Second
	// startTimeout allows for starting the adapter.
	startTimeout = 10 * time.Second
)

// Endpoint says how a tool reaches the adapter.
type Endpoint struct {
	Command []string // the program, "adapter", "hook", the tool and any flags
	URL     string
	Key     string        // the bearer token for URL
	Wait    time.Duration // the timeout of a hook that waits for an answer
}

// handler is one hook entry in a settings file.
type handler struct {
	Type    string            `json:"type"`
	Command string            `json:"command,omitempty"`
	Shell   string            `json:"shell,omitempty"`
	URL     string            `json:"url,omitempty"`
	Headers map[string]string `json:"headers,omitempty"`
	Timeout int64             `json:"timeout"`
}

func (t *Target) handler(hook hooks.Hook, e Endpoint) handler {
	timeout := hookTimeout
	if hook.Blocks {
		timeout = e.Wait
	} else if hook.Name == "SessionStart" {
		timeout = startTimeout
	}
	h := handler{Timeout: int64(timeout.Seconds())}
	if t.milliseconds {
		h.Timeout = timeout.Milliseconds()
	}
	if t.http && !hook.Command {
		h.Type, h.URL = "http", e.URL+urlMark
		h.Headers = map[string]string{"Authorization": "Bearer " + e.Key}
		return h
	}
	h.Type, h.Command = "command", t.commandLine(e.Command)
	if t.windows && t.namesShell {
		h.Shell = "powershell"
	}
	return h
}

// commandLine quotes words for the shell that the tool runs its hooks with.
func (t *Target) commandLine(words []string) string {
	powerShell := t.windows && !t.gitBash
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
