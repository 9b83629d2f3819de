package hooks

import (
	"cmp"
)

func permissionRequested(c *call) {
	c.askPermission(permissionReply(object{"behavior": "allow"}), denialReply)
}

func permissionReply(decision object) []byte {
	return encode(object{"hookSpecificOutput": object{"hookEventName": "PermissionRequest", "decision": decision}})
}

func denialReply(guidance string) []byte {
	return permissionReply(object{"behavior": "deny", "message": cmp.Or(guidance, "The user denied this request.")})
}

// askPermission asks whether a tool call may run, given the two hook replies and
// any wider grants.
func (c *call) askPermission(allow []byte, deny func(guidance string) []byte, grants ...grant) *Draft {
	c.ensureRun()
	prompt := c.permissionPrompt()
	grants = c.readable(grants, prompt)
	decide := func(a answer) (object, []byte, error) {
		for _, g := range grants {
			if a.Option == g.ID {
				return object{"option": g.ID}, g.reply, nil
			}
		}
		if a.Option == "allow" {
			return object{"option": "allow"}, allow, nil
		}
		return prune(object{"option": "deny", "text": a.Text}), deny(a.Text), nil
	}
	return c.ask(&question{topic: cmp.Or(c.requestTopic, c.toolTopic()), decide: decide}, c.toolName(), object{
		"kind":    "permission",
		"prompt":  prompt,
		"options": append([]choice{{ID: "allow", Label: "Allow"}, {ID: "deny", Label: "Deny"}}, choicesOf(grants)...),
		"context": c.child("tool_input"),
	})
}
