package codexlink

import (
	"bytes"
	"encoding/json"
	"strings"
)

// withExtras is the value of sandbox_permissions with which a command asks for
// access to the network or to more folders.
const withExtras = "with_additional_permissions"

// ExtraPermissions reports whether allowing a PermissionRequest may grant its command
// extra permissions. The hook does not say, so this reads the transcript. known is
// false if there is none, or if it is too long to tell.
//
// A direct call is there with its arguments. A script ("code mode") computes those of
// its calls, so any of them may ask if Codex has offered that to the model. The same
// goes for a call that cannot be found.
func ExtraPermissions(payload []byte) (extra, known bool) {
	hook, ok := parsePermissionHook(payload)
	if !ok || hook.Tool != "Bash" {
		return false, true
	}
	var input struct{ Command string }
	_ = json.Unmarshal(hook.Input, &input) // without a command, no call is found
	readTranscript(hook.Transcript, func(t *transcript) { extra, known = t.extraPermissions(input.Command) })
	return extra, known
}

// record is a line of a transcript.
type record struct {
	Type    string
	Payload struct {
		Type, Role, Name string
		CallID           string `json:"call_id"`
		// Other kinds of calls have objects here.
		Arguments, Input any
	}
}

func (t *transcript) extraPermissions(command string) (extra, known bool) {
	turn := turnCalls{command: command, ended: map[string]bool{}}
	inTurn, offered := true, false
	for line := range t.backward() {
		mentions := bytes.Contains(line, []byte(withExtras))
		if !inTurn && !mentions {
			continue
		}
		var r record
		if json.Unmarshal(line, &r) != nil {
			turn.opaque = true
			continue
		}
		if mentions && r.Type == "response_item" && r.Payload.Role == "developer" {
			offered = true
		}
		if r.Type == "turn_context" {
			inTurn = false
		}
		if inTurn && r.Type == "response_item" {
			turn.add(r)
		}
		if turn.extra {
			return true, true
		}
		if !inTurn && (offered || turn.isPlain()) {
			break
		}
	}
	if turn.isPlain() {
		return false, true
	}
	return offered, offered || t.complete
}

// turnCalls collects what the latest turn's records say about a command, last first.
type turnCalls struct {
	command string
	ended   map[string]bool // the calls whose output was read, until the call itself is

	found  bool // an open call runs the command
	extra  bool // an open call asks for extra permissions
	opaque bool // a script or an unreadable record may hide a call
}

func (c *turnCalls) isPlain() bool { return c.found && !c.opaque }

func (c *turnCalls) add(r record) {
	item := r.Payload
	if strings.HasSuffix(item.Type, "_output") {
		c.ended[item.CallID] = true
		return
	}
	open := !c.ended[item.CallID]
	delete(c.ended, item.CallID)
	switch {
	case item.Type == "custom_tool_call" && item.Name == "exec":
		c.opaque = true // a script can go on after its output
		script, _ := item.Input.(string)
		if open && strings.Contains(script, withExtras) {
			c.extra = true
		}
	case item.Type == "function_call" && open:
		text, _ := item.Arguments.(string)
		c.addArguments(text)
	}
}

// addArguments counts the extra permissions of any open call, because the hook has
// no call ID, and another hook may have rewritten the command.
func (c *turnCalls) addArguments(text string) {
	var arguments map[string]any // the model wrote them, and a struct would also match "CMD"
	if json.Unmarshal([]byte(text), &arguments) != nil {
		c.opaque = true
		return
	}
	if arguments["cmd"] == c.command {
		c.found = true
	}
	if arguments["sandbox_permissions"] == withExtras || arguments["additional_permissions"] != nil {
		c.extra = true
	}
}
