package hooks

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"
)

const (
	commandApproval = "item/commandExecution/requestApproval"
	patchApproval   = "item/fileChange/requestApproval"

	// requestTopic starts the topic of a question that the daemon has asked.
	requestTopic = "request "
	// requestLag is how long after its hook the daemon's request may arrive.
	requestLag = 3 * time.Second

	// The Mapper keeps the latest maxKept hooks of each kind, if they are no larger.
	maxKept      = 32
	maxKeptBytes = 2 << 20
)

// Decision is the body of the reply to a request of Codex's daemon.
type Decision struct {
	Accept bool
	Note   string // what the model is told with a denial
}

// daemonState is what a session remembers of its daemon's requests.
type daemonState struct {
	missed bool           // the last request did not arrive, so hooks are held again
	denied []deniedAnswer // the latest
}

// deniedAnswer is a denial that an answer in the window may have overtaken.
type deniedAnswer struct {
	item     string // the call's ID
	question *question
}

// keptHook is a hook that a later request of the daemon belongs to.
type keptHook struct {
	thread  string
	payload payload
	arrived time.Time
}

// keep adds the hook to a list, and reports whether it is small enough for that.
func (c *call) keep(list *[]keptHook) bool {
	size := 0
	for _, member := range c.payload {
		size += len(member)
	}
	if size <= maxKeptBytes {
		*list = appendBounded(*list, keptHook{c.thread(), c.payload, c.now}, maxKept)
	}
	return size <= maxKeptBytes
}

// keepPatch keeps the hook of a call that may apply a patch, because the daemon's
// request has neither its paths nor its content.
func (c *call) keepPatch() {
	if c.sessionOrigin().Daemon != "" && strings.Contains(c.child("tool_input").text("command"), patchStart) {
		c.keep(&c.mapper.patches)
	}
}

// codexPermission leaves a question to the daemon where it can, so that the window
// shows its dialog at once.
func codexPermission(c *call) {
	c.recordOrigin()
	if c.hasRequest() && c.inDaemon() && !c.session.daemon.missed && c.keep(&c.mapper.awaited) {
		c.ensureRun()
		return
	}
	c.showOnly = c.hookGrantsMore()
	permissionRequested(c)
}

// hasRequest reports whether a question can be made from the request with which a
// daemon follows this PermissionRequest.
func (c *call) hasRequest() bool {
	switch c.toolName() {
	case "Bash", "write_stdin":
		return true
	case "apply_patch":
		return slices.ContainsFunc(c.mapper.patches, func(k keptHook) bool { return k.thread == c.thread() })
	}
	return false
}

// hookGrantsMore is grantsMore for a PermissionRequest. One for access to a host looks
// like that of the command which connects, except for its description.
func (c *call) hookGrantsMore() bool {
	switch c.toolName() {
	case "Bash":
		return c.origin.Extra == ExtraAsked || strings.HasPrefix(c.child("tool_input").text("description"), "network-access ")
	case "write_stdin", "request_permissions":
		return true
	}
	return false
}

// ShowMissedRequests publishes the questions that were left to a daemon in vain.
// Only the window can answer them, and their sessions fall back to hooks.
func (m *Mapper) ShowMissedRequests(now time.Time) (result Result) {
	for len(m.awaited) > 0 && now.Sub(m.awaited[0].arrived) > requestLag {
		hook := m.awaited[0]
		m.awaited = slices.Delete(m.awaited, 0, 1)
		c := m.threadCall(hook.thread, now)
		if c == nil {
			continue
		}
		c.payload = hook.payload
		c.result = result
		if c.stillAsks() {
			c.session.daemon.missed = true
			c.show(permissionRequested)
		}
		result = c.result
	}
	return result
}

// stillAsks reports whether nothing has ended the call of a kept PermissionRequest.
func (c *call) stillAsks() bool {
	s := c.session
	works := c.turn() == s.Run.ID || slices.Contains(s.openSubagents(), c.subagent())
	return works && slices.ContainsFunc(s.calls, func(open openCall) bool {
		return strings.HasPrefix(open.topic, "tool "+c.subagent()+" ") && (open.topic == c.toolTopic() || c.toolName() != "Bash")
	})
}

// daemonRequest makes a question from the parameters of a request. It ignores other
// kinds of requests, whose hooks are held.
func (m *Mapper) daemonRequest(method string, text []byte, now time.Time) (Result, error) {
	var request payload
	if json.Unmarshal(text, &request) != nil {
		return Result{}, errors.New("the daemon's request is not a JSON object")
	}
	c := m.threadCall(request.text("threadId"), now)
	if c == nil || (method != commandApproval && method != patchApproval) {
		return Result{}, nil
	}
	s, item := c.session, request.name("itemId")
	if i := slices.IndexFunc(m.awaited, func(k keptHook) bool { return k.thread == c.thread() }); i >= 0 {
		m.awaited = slices.Delete(m.awaited, i, i+1)
	}
	s.daemon.missed = false
	s.Seen = now
	if s.Steering.Cancel != "" {
		return c.result, nil // the interrupt closes the dialog
	}
	c.payload["turn_id"] = request["turnId"]
	c.requestTopic = topicOfRequest(request)

	var started openCall
	if i := slices.IndexFunc(s.calls, func(open openCall) bool { return open.key == item }); i >= 0 {
		started = s.calls[i]
	}
	c.showOnly = !c.describeRequest(method, request) || grantsMore(request, started)
	// The call may have a question from a hook, or from before a restart.
	var earlier []*question
	for _, q := range s.Questions {
		if !q.held && (q.topic == c.requestTopic || (q.topic == started.topic && started.topic != "")) {
			earlier = append(earlier, q)
		}
	}
	if c.showOnly && len(earlier) > 0 {
		return c.result, nil
	}
	if method == patchApproval {
		item = c.endingCall(item)
	}
	c.askDaemonPermission(item)
	c.result.Events[len(c.result.Events)-1].Cause = started.event
	c.settleQuestion()
	c.dismiss(func(q *question) bool { return slices.Contains(earlier, q) })
	return c.result, nil
}

func topicOfRequest(request payload) string {
	return requestTopic + request.name("threadId") + " " + request.name("itemId") + " " + request.name("approvalId")
}

// describeRequest gives the call the members of a PermissionRequest. It reports
// whether they say what is asked.
func (c *call) describeRequest(method string, request payload) bool {
	if method == commandApproval {
		input := object{"command": withoutShell(request.text("command")), "description": request.text("reason")}
		c.payload["cwd"] = request["cwd"]
		c.payload["tool_name"], c.payload["tool_input"] = encode("Bash"), encode(prune(input))
		return request.text("command") != ""
	}
	c.payload["tool_name"] = encode("apply_patch")
	for _, k := range slices.Backward(c.mapper.patches) {
		if k.thread == c.thread() && k.payload.name("tool_use_id") == request.name("itemId") {
			c.payload["tool_name"], c.payload["tool_input"] = k.payload["tool_name"], k.payload["tool_input"]
			c.payload["cwd"] = k.payload["cwd"]
			return true
		}
	}
	return false
}

// grantsMore reports whether accepting a request grants something other than the
// call that it shows. A request has an approvalId if it retries the started call
// outside the sandbox, but also if it is for a program which that call runs.
func grantsMore(request payload, started openCall) bool {
	command := withoutShell(request.text("command"))
	if request.content("approvalId") != nil && sha256.Sum256([]byte(command)) != started.command {
		return true
	}
	other := []string{"networkApprovalContext", "additionalPermissions", "grantRoot"}
	return cmp.Or(request.text("kind"), "command") != "command" ||
		slices.ContainsFunc(other, func(key string) bool { return request.content(key) != nil })
}

// endingCall returns the ID in the PostToolUse of a request's call. Codex turns a
// patch in a shell command into a second call, and reports the end of that one alone.
func (c *call) endingCall(item string) string {
	script := ""
	for _, k := range c.mapper.patches {
		id := k.payload.name("tool_use_id")
		tool := k.payload.name("tool_name")
		text := k.payload.child("tool_input").text("command")
		switch {
		case k.thread != c.thread():
		case id == item && tool == "Bash":
			script = text
		case tool == "apply_patch" && strings.Contains(script, strings.TrimSpace(text)):
			return id
		}
	}
	return item
}

func (c *call) askDaemonPermission(item string) {
	s := c.session
	var asked *question
	c.askPermission(encode(Decision{Accept: true}), func(guidance string) []byte {
		s.daemon.denied = appendBounded(s.daemon.denied, deniedAnswer{item, asked}, maxQuestions)
		if guidance == "" {
			return encode(Decision{})
		}
		return encode(Decision{Note: "The user denied this call through Sluice, and says:\n\n" + guidance})
	})
	asked = s.Questions[len(s.Questions)-1]
}

// codexToolCompleted also corrects the record of a denial that came too late. The
// daemon drops the second answer without a word, and a denied call has no such hook.
func codexToolCompleted(c *call) {
	state := &c.session.daemon
	if i := slices.IndexFunc(state.denied, func(d deniedAnswer) bool { return d.item == c.name("tool_use_id") }); i >= 0 {
		q := state.denied[i].question
		state.denied = slices.Delete(state.denied, i, i+1)
		c.emitAbout(q, "attention.answered", q.ID, object{"answer": object{"option": "allow"}, "via": "oob"}).Severity = "warning"
	}
	toolCompleted(c)
}

// DaemonResolved closes the question of a request that is no longer open, given the
// request's parameters.
func (m *Mapper) DaemonResolved(text []byte, now time.Time) Result {
	var request payload
	_ = json.Unmarshal(text, &request) // anything else names no thread
	return m.dismissRequests(request.text("threadId"), topicOfRequest(request), now)
}

// DaemonSettled closes the questions of a thread that waits for no approval. They
// may have been answered while no adapter ran.
func (m *Mapper) DaemonSettled(thread string, now time.Time) Result {
	return m.dismissRequests(thread, requestTopic+thread+" ", now)
}

// dismissRequests leaves a held question to Dismiss: it may be a newer one.
func (m *Mapper) dismissRequests(thread, prefix string, now time.Time) Result {
	c := m.threadCall(thread, now)
	if c == nil {
		return Result{}
	}
	c.dismiss(func(q *question) bool { return !q.held && strings.HasPrefix(q.topic, prefix) })
	return c.result
}
