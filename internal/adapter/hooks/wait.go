package hooks

import (
	"maps"
	"strings"
	"time"
)

const (
	// DialogWait is how long a hook waits by default if the tool shows its own
	// dialog meanwhile, so that the wait delays nobody.
	DialogWait = 12 * time.Hour
	// waitMessage is what a window shows instead of its dialog while a hook waits.
	waitMessage = "Waiting for a remote answer. To answer in this window, run: sluice adapter here"
	// parallelCalls is how long after a question the other tool calls of the same
	// model response may still start.
	parallelCalls = 10 * time.Second
)

// Dialog says when the tool asks a question in its own window.
type Dialog int

// The times of a dialog.
const (
	DialogAfter  Dialog = iota // after the hook has returned without a decision
	DialogDuring               // while the hook waits
	DialogNever                // the run has no window
)

// Waits says for each [Dialog] how long the caller holds a hook. If that is
// zero, the question is published but can be answered only in the tool.
type Waits [DialogNever + 1]time.Duration

// SetWaits changes Options.Waits for later questions.
func (m *Mapper) SetWaits(w Waits) { m.options.Waits = w }

// SetAwayWaits changes Options.AwayWaits for later questions.
func (m *Mapper) SetAwayWaits(w Waits) { m.options.AwayWaits = w }

// ChangeWait repeats a question whose hook is now held for another time since it was
// asked. The repeat has the same ID and wording, so readers take it for no new question.
func (m *Mapper) ChangeWait(id string, wait time.Duration) Result {
	_, q := m.findQuestion(id)
	if q == nil || q.draft == nil {
		return Result{}
	}
	d := *q.draft
	d.Time, d.Data = q.Asked, maps.Clone(d.Data)
	d.Data["expires_at"] = q.Asked.Add(wait).UTC().Format(time.RFC3339)
	return Result{Events: []Draft{d}}
}

// dialog returns when the tool shows the question of this hook.
func (c *call) dialog() Dialog {
	switch origin := c.sessionOrigin(); {
	case c.requestTopic != "":
		return DialogDuring
	case origin.Headless:
		return DialogNever
	case c.showsDialog && !origin.Embedded && c.subagent() == "":
		return DialogDuring
	}
	return DialogAfter
}

// settleQuestion runs after a mapping, when the draft of its question is complete.
func (c *call) settleQuestion() {
	for _, d := range c.result.Events {
		if d.Type != "attention.requested" {
			continue
		}
		q := c.session.question(d.ID)
		if q == nil {
			continue
		}
		q.call = d.Cause
		switch {
		case q.held:
			q.draft = &d
		case q.dialog == DialogNever: // the tool decides at once
			c.resolve(q, "dismissed", q.ID, nil)
		}
	}
}

// letGo releases the hook of a question without a decision. If a dialog follows,
// a second question takes over first, so the session never stops waiting (HOOK-5).
func (c *call) letGo(q *question) {
	if q.dialog != DialogNever {
		c.askAgain(q)
	}
	c.emitAbout(q, "attention.timeout", q.ID, object{"after_ms": c.since(q.Asked)})
	c.release(q, nil)
}

func (c *call) askAgain(first *question) {
	d := c.emit("attention.requested", first.subject, object{"kind": first.kind, "prompt": c.mapper.tool.Name + " requests input"})
	if id := d.ID; first.draft != nil { // a snapshot has no content
		*d = *first.draft
		d.ID, d.Data = id, maps.Clone(d.Data)
		delete(d.Data, "expires_at")
		delete(d.Data, "away_ms")
	}
	d.Run = first.Run
	d.Cause = first.ID
	d.Data["respond_via"] = []any{"oob"}
	second := *first
	second.ID = d.ID
	second.Asked = c.now
	second.again = true
	second.held = false
	second.decide = nil
	second.draft = nil
	c.session.Questions = append(c.session.Questions, &second)
}

// callStarted closes the dialogs that the start of a tool call shows to be gone.
// No hook reports a refusal after which the agent carries on, and Qwen Code
// starts a call only when its dialog is over.
func (c *call) callStarted() {
	if c.session.hasStatus {
		return // the status tells without guessing
	}
	c.dismiss(func(q *question) bool {
		return !q.held && strings.HasPrefix(q.topic, "tool "+c.subagent()+" ") &&
			(q.again || q.topic == c.toolTopic() || c.now.Sub(q.Asked) > parallelCalls)
	})
}
