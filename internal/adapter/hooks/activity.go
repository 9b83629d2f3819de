package hooks

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"
	"unicode"
)

// openCall is a tool call that has started and not yet ended.
type openCall struct {
	key        string // what its end is recognized by
	topic      string // what its permission request is recognized by
	tool       string
	command    [sha256.Size]byte // the digest of its command, which a retry must repeat
	dir        string            // where it works, if that is not the session's folder
	event, run string
	started    time.Time
	subagent   string
	question   *closedQuestion // nil until one about it has closed
	outcome    *outcome        // nil until its transcript has one
	form       []byte          // its arguments, until a dialog of Gemini CLI shows them
}

func (c *call) toolName() string { return cmp.Or(c.name("tool_name"), "unknown") }

// toolTopic identifies a tool call by its input, because a permission request
// has no call ID. Tools add members to commands and questions between hooks,
// so only the main member of those counts.
func (c *call) toolTopic() string {
	text, input := c.payload["tool_input"], c.child("tool_input")
	for _, key := range []string{"command", "questions"} {
		if input[key] != nil {
			text = input[key]
		}
	}
	return fmt.Sprintf("tool %s %s %x", c.subagent(), c.toolName(), crc32.ChecksumIEEE(text))
}

func (c *call) emitTool(eventType string, data object) *Draft {
	data["tool"] = prune(object{"name": c.toolName(), "call_id": c.name("tool_use_id")})
	d := c.emit(eventType, c.toolName(), data)
	if c.subagent() == "" {
		d.Run = cmp.Or(c.turn(), d.Run)
	}
	return d
}

func (c *call) remember(key, topic string, d *Draft) {
	open := openCall{key: key, topic: topic, tool: d.Subject, dir: c.otherDir(), event: d.ID, run: d.Run, started: c.now, subagent: c.subagent()}
	if c.mapper.tool.can.daemon {
		open.command = sha256.Sum256([]byte(c.child("tool_input").text("command")))
	}
	c.session.calls = appendBounded(c.session.calls, open, maxOpenCalls)
}

// take removes and returns the newest open call with the given key.
func (s *session) take(key string) (openCall, bool) {
	for i, open := range slices.Backward(s.calls) {
		if open.key == key {
			s.calls = slices.Delete(s.calls, i, i+1)
			return open, true
		}
	}
	return openCall{}, false
}

// link ties the event that ends a call to the one that started it.
func (c *call) link(d *Draft, open openCall) {
	d.Cause, d.Run = open.event, open.run
	if ms := c.duration(open.started); ms != nil && d.Data["duration_ms"] == nil && d.Type != "tool.denied" {
		d.Data["duration_ms"] = ms
	}
}

func toolRequested(c *call) {
	c.ensureRun()
	c.callStarted()
	d := c.emitTool("tool.requested", object{"args": c.content("tool_input")})
	topic := c.toolTopic()
	c.remember(cmp.Or(c.name("tool_use_id"), topic), topic, d)
}

// endTool publishes the outcome of a tool call. If the call's question is
// still open, the user has answered it in the tool.
func (c *call) endTool(eventType string, data object) {
	open, found := c.session.take(c.name("tool_use_id"))
	if !found && slices.Contains(c.session.endedCalls, c.name("tool_use_id")) {
		return
	}
	topic := open.topic
	if !found {
		topic = c.toolTopic()
		open, found = c.session.take(topic)
	}
	if c.session.Started.IsZero() {
		c.ensureRun()
	}
	c.progress(func(q *question) bool { return q.topic == topic })
	data["duration_ms"] = c.count("duration_ms")
	if d := c.emitTool(eventType, data); found {
		c.link(d, open)
		open.outcome.mark(d)
	}
}

func toolCompleted(c *call) {
	c.endTool("tool.completed", object{"result": c.content("tool_response")})
	c.noteClosedSubagent()
}

func toolFailed(c *call) {
	kind := "tool_error"
	if member[bool](c.payload, "is_interrupt") {
		kind = "interrupt"
	}
	c.endTool("tool.failed", object{"error": prune(object{"type": kind, "message": c.text("error")})})
}

func toolDenied(c *call) {
	c.endTool("tool.denied", object{"by": "policy", "reason": c.text("reason")})
}

func notification(c *call) {
	c.emit("progress.status", c.name("notification_type"), object{"message": c.text("message")})
}

// vendorEvent maps a hook without a core type to x.TOOL.session.HOOK (AEP-0001,
// section 6). It copies the named members of the payload.
func vendorEvent(metadata []string, content ...string) func(*call) {
	return func(c *call) {
		data := object{}
		for _, key := range slices.Concat(metadata, content) {
			data[key] = member[any](c.payload, key)
		}
		d := c.emit("x."+c.mapper.tool.Name+".session."+snakeCase(c.hook), "", data)
		d.Metadata, d.Redacted = metadata, content
	}
}

// snakeCase turns a name into a valid segment of an event type.
func snakeCase(name string) string {
	var b strings.Builder
	var previous rune
	for _, r := range name {
		if r > unicode.MaxASCII || (!unicode.IsLetter(r) && !unicode.IsDigit(r)) {
			r = '_'
		}
		if unicode.IsUpper(r) && unicode.IsLower(previous) {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
		previous = r
	}
	return cmp.Or(strings.TrimLeft(b.String(), "_0123456789"), "unknown")
}
