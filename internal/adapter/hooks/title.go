package hooks

import (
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

func (c *call) setTitle(title string) {
	title = strings.TrimSpace(title[:min(len(title), maxTitleBytes)])
	if title == "" || title == c.session.title {
		return
	}
	c.session.title = strings.Clone(title)
	d := c.emit(aep.TypeTitled, "", object{"title": title})
	d.Run = ""
	d.Redacted = []string{"title"}
}
