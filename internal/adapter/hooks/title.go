package hooks

import (
	"cmp"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// maxTitleBytes is more than redaction keeps, so the cut exposes no part of a secret.
const maxTitleBytes = 16 << 10

// Titled publishes the title that a tool has given a session, by the tool's ID.
func (m *Mapper) Titled(session, title string, now time.Time) Result {
	c := m.threadCall(session, now)
	if c == nil || c.subagent() != "" {
		return Result{}
	}
	c.setTitle(title)
	return c.result
}

// nameSession publishes a title that a hook or a status file has, if any.
func (c *call) nameSession(title string) {
	if c.mapper.options.Titles && c.session.isOpen() {
		c.setTitle(title)
	}
}

// nameByPrompt gives a session without a title that of its first prompt.
func (c *call) nameByPrompt(prompt string) {
	if !c.session.Titled && c.subagent() == "" && !strings.HasPrefix(prompt, taskNotification) {
		c.nameSession(cmp.Or(c.text("session_title"), c.text("submitted_prompt"), prompt))
	}
}

// setTitle leaves it to redaction to shorten the title.
func (c *call) setTitle(title string) {
	title = strings.TrimSpace(title[:min(len(title), maxTitleBytes)])
	s := c.session
	if title == "" || title == s.title {
		return
	}
	s.title = strings.Clone(title)
	s.Titled = c.mapper.options.Titles
	c.result.Changed = true
	d := c.emit(aep.TypeTitled, "", object{"title": title})
	d.Run = ""
	d.Redacted = []string{"title"}
}
