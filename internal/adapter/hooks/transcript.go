package hooks

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"
)

const (
	// maxTranscripts bounds the files that a session follows: its own, and those of
	// Codex's subagents. A forgotten one is followed again from its next hook.
	maxTranscripts = 32
	// maxBacklog is how long a hook may wait to be mapped. A record that is further
	// ahead comes from a clock that was set back.
	maxBacklog = time.Minute
)

// transcriptFormat says how to read a tool's transcript, which has one JSON object
// on each line. It tells what no hook does.
type transcriptFormat struct {
	marks []string // a line without any of them is not parsed
	read  func(c *call, record payload)
}

// transcript is a file that a session follows.
type transcript struct {
	path   string
	offset int64
	since  time.Time // earlier records are the past of a resumed session
}

// followTranscript notes the file that a hook names.
func (c *call) followTranscript() {
	s, path := c.session, c.text("transcript_path")
	if c.mapper.tool.transcript == nil || path == "" || len(path) > maxPathBytes || !s.isOpen() {
		return
	}
	if !slices.ContainsFunc(s.transcripts, func(t *transcript) bool { return t.path == path }) {
		s.transcripts = appendBounded(s.transcripts, &transcript{path: path, since: c.now.Truncate(time.Millisecond)}, maxTranscripts)
	}
}

// WatchTranscripts publishes what the transcripts of working sessions have gained.
// All hooks that arrived before now must have been mapped.
func (m *Mapper) WatchTranscripts(now time.Time) Result {
	c := &call{mapper: m, now: now}
	for c.sessionID, c.session = range m.sessions {
		if c.session.Run.ID != "" || len(c.session.calls) > 0 {
			c.readTranscripts()
		}
	}
	return c.result
}

// readTranscripts maps the session's records up to the time of the call. Later ones
// must follow the hooks that came before them.
func (c *call) readTranscripts() {
	s := c.session
	format := c.mapper.tool.transcript
	tail := c.mapper.options.Tail
	if tail == nil || len(s.transcripts) == 0 || !s.isOpen() {
		return
	}
	reader := &call{mapper: c.mapper, sessionID: c.sessionID, session: s, now: c.now, result: c.result} // without the hook's payload
	for _, t := range s.transcripts {
		t.offset = tail(t.path, t.offset, func(line []byte) bool {
			var record payload
			marked := slices.ContainsFunc(format.marks, func(mark string) bool { return bytes.Contains(line, []byte(mark)) })
			if !marked || json.Unmarshal(line, &record) != nil {
				return true
			}
			written := member[time.Time](record, "timestamp")
			if ahead := written.Sub(c.now); ahead > 0 && ahead < maxBacklog {
				return false
			}
			if !written.Before(t.since) {
				format.read(reader, record)
			}
			return true
		})
	}
	reader.endUnreportedCalls(c.hook == "SessionEnd")
	c.result = reader.result
}

// claudeTranscript tells of the calls that Claude Code has refused or stopped.
var claudeTranscript = &transcriptFormat{marks: []string{`"toolDenialKind"`}, read: readClaudeRecord}

func readClaudeRecord(c *call, record payload) {
	if record.text("toolDenialKind") == "" {
		return
	}
	if record.text("toolCallEnded") == "end_unknown" {
		// A second process that continues the session writes this for each call without a
		// result. The first process may still be waiting for an answer to that call (R2850).
		return
	}
	decision := record.child("permissionDecision")
	for _, block := range member[[]payload](record.child("message"), "content") {
		switch id := block.name("tool_use_id"); {
		case record.text("toolCallEnded") == "stopped_during_run":
			c.endFromTranscript(id, "tool.failed", object{"error": object{"type": "interrupt"}})
		case member[bool](record, "toolDenialByPerson"), strings.HasPrefix(decision.text("source"), "user_"):
			c.refuseCall(id, byPerson)
		case decision.text("decision") == "reject":
			c.refuseCall(id, byRule)
		default:
			c.refuseCall(id, byStop)
		}
	}
}

// codexTranscript has Codex's messages, and how its calls have ended.
var codexTranscript = &transcriptFormat{marks: []string{`"item_completed"`, `_call_output"`}, read: readCodexRecord}

func readCodexRecord(c *call, record payload) {
	switch p := record.child("payload"); p.text("type") {
	case "item_completed":
		c.readCodexItem(p.text("thread_id"), p.child("item"))
	case "function_call_output", "custom_tool_call_output":
		c.readCodexOutput(p.name("call_id"), p.text("output"))
	}
}

func (c *call) readCodexItem(thread string, item payload) {
	id, status := item.name("id"), item.text("status")
	switch {
	case item.text("type") == "AgentMessage":
		var text strings.Builder
		for _, part := range member[[]payload](item, "content") {
			text.WriteString(part.text("text"))
		}
		if c.hasWords() && thread == c.thread() {
			c.say(text.String(), object{})
		}
	case status == "declined":
		c.refuseCall(id, byUnknown)
	case status == "completed", status == "failed":
		c.noteOutcome(id, outcome{
			failed: status == "failed", exitCode: member[int](item, "exit_code"), output: item.text("aggregated_output"),
		})
	}
}

// readCodexOutput ends a call that never started, which only the text for the model
// says. The output of a command that ran has a header, so it cannot pass for this.
func (c *call) readCodexOutput(id, output string) {
	notStarted := strings.HasPrefix(output, "exec_command failed")
	switch {
	case strings.HasPrefix(output, "patch rejected"), notStarted && strings.Contains(output, "Rejected("):
		c.refuseCall(id, byUnknown)
	case notStarted, strings.HasPrefix(output, "apply_patch verification failed"):
		c.endFromTranscript(id, "tool.failed", object{"error": object{"type": "tool_error", "message": output}})
	}
}
