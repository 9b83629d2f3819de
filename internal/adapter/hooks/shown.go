package hooks

import "strings"

// show runs a mapping for a dialog that no hook can answer. Its question offers no
// options, and holds no hook.
func (c *call) show(mapping func(*call)) {
	c.showOnly = true
	mapping(c)
}

// setTopic changes what closes the question that was just asked.
func (c *call) setTopic(topic string) { c.session.Questions[len(c.session.Questions)-1].topic = topic }

// codexToolRequested also shows the dialog of request_user_input, which has no hook
// of its own. No hook reports that Codex refused the call either, as it does outside
// plan mode, so the agent's next call closes the question too.
func codexToolRequested(c *call) {
	toolRequested(c)
	c.keepPatch()
	const name = "request_user_input"
	c.dismiss(func(q *question) bool { return strings.HasPrefix(q.topic, "tool "+c.subagent()+" "+name+" ") })
	if c.toolName() == name {
		c.show(askUserQuestion)
	}
}
