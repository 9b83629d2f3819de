package hooks

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	// maxInstructions bounds the texts that wait for a session.
	maxInstructions = 20
	// preamble says whose text follows. It also keeps a tool from reading a
	// leading "/" or "!" as a command.
	preamble = "Your operator sent this message through Sluice:\n\n"
	// taskNotification starts a prompt that Claude Code has written itself.
	taskNotification = "<task-notification>"
)

// wakePrompt matches the prompt that Claude Code makes of a wakeHook's reply.
var wakePrompt = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^` + taskNotification + `\s*<summary>[^<]*</summary>\s*</task-notification>\s*<system-reminder>\s*.*?` +
		preamble + `(?s:(.*?))\s*</system-reminder>\s*$`)
})

// ownWords returns a prompt without what was put around an instruction.
func ownWords(prompt string) string {
	if !strings.HasPrefix(prompt, taskNotification) {
		return strings.TrimPrefix(prompt, preamble)
	}
	if found := wakePrompt().FindStringSubmatch(prompt); found != nil {
		return found[1]
	}
	return prompt
}

// wakeHook is an event's second hook, which waits in the background. It follows
// the first in the table. That one stays synchronous, so that it cannot arrive
// after the next prompt. A version that does not know asyncRewake would hang for
// as long as the hook waits.
func wakeHook(event string) Hook {
	return Hook{Name: event, Rewakes: true, MayWait: 7 * 24 * time.Hour, Since: "2.1.358"}
}

// instruction is a text that waits for its session. A Snapshot has no text, only
// what is needed to report it as dropped.
type instruction struct {
	Command string `json:"command"`
	Type    string `json:"type"`         // of the command
	By      string `json:"by,omitempty"` // its sender

	text   string
	queued time.Time
}

// Message is a prompt for an idle session.
type Message struct {
	Session string // the tool's ID for it
	Command string // identifies the message in Queued
	Text    string
}

// Queued reports whether the tool has taken a Message.
func (m *Mapper) Queued(message Message, taken bool, now time.Time) Result {
	c := &call{mapper: m, now: now}
	for _, key := range m.keysOf(message.Session) {
		if st := &m.sessions[key].Steering; st.queueing > 0 && st.Instructions[0].Command == message.Command {
			c.sessionID, c.session = key, m.sessions[key]
		}
	}
	if c.session == nil {
		return c.result // already reported as dropped
	}
	n := c.session.Steering.queueing
	c.session.Steering.queueing = 0
	if taken {
		c.reportDelivered(n, "queue")
	} else {
		c.reportDropped(0, n, "queue-failed")
	}
	c.settleSteering()
	return c.result
}

func (c *call) instruct() *refusal {
	st, text := &c.session.Steering, c.child("data").text("text")
	switch {
	case strings.TrimSpace(text) == "" || strings.ContainsRune(text, 0):
		return &refusal{"invalid", "data.text must be text that is not empty and has no NUL"}
	case len(text) > aep.MaxInstructionBytes:
		return &refusal{"invalid", fmt.Sprintf("the text is longer than %d bytes (fixed limit)", aep.MaxInstructionBytes)}
	case len(st.Instructions) >= maxInstructions:
		return &refusal{"busy", fmt.Sprintf("%d texts already wait for the session (fixed limit)", maxInstructions)}
	case st.Cancel != "" && c.session.Run.ID != "":
		return &refusal{"busy", "the run is being cancelled"}
	}
	command := c.accept()
	st.Instructions = append(st.Instructions, instruction{command.id, c.text("type"), command.by, text, c.now})
	return nil
}

// nextMessage joins as many of the first instructions as fit into one reply. It
// returns none while earlier ones are under way, which keeps their order.
func (st *steering) nextMessage() (message string, count int) {
	if st.queueing > 0 {
		return "", 0
	}
	var texts []string
	size := 0
	for _, in := range st.Instructions {
		size += len(in.text)
		if size > aep.MaxInstructionBytes {
			break
		}
		texts = append(texts, in.text)
	}
	return preamble + strings.Join(texts, "\n\n"), len(texts)
}

// addContext gives waiting instructions to the main agent.
func (c *call) addContext() {
	if message, n := c.session.Steering.nextMessage(); n > 0 && c.subagent() == "" && slices.Contains(c.mapper.tool.can.context, c.hook) {
		c.replyTo(c.origin.Ticket, encode(object{"hookSpecificOutput": object{"hookEventName": c.hook, "additionalContext": message}}))
		c.reportDelivered(n, "context")
	}
}

// deliverToIdle starts a turn with the waiting instructions, if there is a way.
func (c *call) deliverToIdle() {
	st := &c.session.Steering
	switch message, n := st.nextMessage(); {
	case n == 0:
	case st.waker != "":
		c.allowWork()
		c.replyTo(st.waker, []byte(message))
		c.reportDelivered(n, "wake")
	case c.mapper.tool.can.queue && !st.Interrupted && !c.sessionOrigin().Headless:
		st.queueing = n
		c.result.Steering.Queue = append(c.result.Steering.Queue, Message{c.session.toolID(c.sessionID), st.Instructions[0].Command, message})
	}
}

// holdWaker keeps a wakeHook in place of the session's last. Outside its own
// window, the tool may wait for the hook. One that comes with a start may be
// ahead of the hook that resumes the session.
func (c *call) holdWaker() {
	inWindow := !c.origin.Headless && !c.origin.Embedded
	if st := &c.session.Steering; c.mapper.options.AllowSay && inWindow && (!c.session.Ended || c.hook == "SessionStart") {
		c.releaseWaker()
		st.waker, st.wakes = c.origin.Ticket, c.origin.Process
	}
}

func (c *call) releaseWaker() {
	if ticket := c.session.Steering.waker; ticket != "" {
		c.replyTo(ticket, nil)
	}
}

func (c *call) reportDelivered(count int, via string) {
	for _, in := range c.takeInstructions(0, count) {
		delivered, _, _ := aep.InstructOutcomes(in.Type)
		d := c.emit(delivered, via, object{"queued_ms": c.since(in.queued), "via": via})
		d.causedBy(order{in.Command, in.By})
		d.Severity, d.Metadata = "notice", []string{"queued_ms", "via"}
		if via == "context" { // otherwise the text becomes a prompt
			d.Data["text"] = in.text
			d.Redacted = []string{"text"}
		}
	}
}

// dropInstructions drops all instructions but the first keep.
func (c *call) dropInstructions(reason string, keep int) {
	st := &c.session.Steering
	st.queueing = min(st.queueing, keep)
	c.reportDropped(keep, len(st.Instructions), reason)
}

// reportDropped repeats the reason as the subject, because a relay removes the
// data of a vendor's event for readers below its capture level.
func (c *call) reportDropped(from, to int, reason string) {
	for _, in := range c.takeInstructions(from, to) {
		if _, dropped, ok := aep.InstructOutcomes(in.Type); ok {
			d := c.emit(dropped, reason, object{"reason": reason})
			d.causedBy(order{in.Command, in.By})
			d.Severity, d.Metadata = "warning", []string{"reason"}
		}
	}
}

func (c *call) takeInstructions(from, to int) []instruction {
	st := &c.session.Steering
	taken := slices.Clone(st.Instructions[from:to])
	st.Instructions = slices.Delete(st.Instructions, from, to)
	c.result.Changed = c.result.Changed || from < to
	return taken
}
