package views

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/timeline"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/outside"
)

var recordings = map[string]string{
	"claude-code": "2.1.358", "codex": "0.177.3", "gemini-cli": "0.72.0", "opencode": "1.19.5", "qwen-code": "0.24.4",
}

// After each event, both views show the same calls and subagents, and none twice.
//
// Covers R4660.
func TestRecordedSessions(t *testing.T) {
	for tool, version := range recordings {
		for _, capture := range []string{"metadata", "full"} {
			t.Run(tool+"/"+capture, func(t *testing.T) {
				t.Parallel()
				p := newPublisher(t, tool, capture)
				for payload := range bytes.Lines(outside.Read(t, "agents/payloads/"+tool+"-"+version+"/all.ndjson")) {
					p.hook(payload)
				}
				compareViews(t, p.sessions)
			})
		}
	}
}

func compareViews(t *testing.T, sessions map[string][]json.RawMessage) {
	var names []string
	var lists [][]json.RawMessage
	for name, events := range sessions {
		names = append(names, name)
		lists = append(lists, events)
	}
	total := 0
	for i, moments := range onBoard(t, lists...) {
		b := timeline.New(names[i])
		starts := 0
		for n, event := range lists[i] {
			if startsStep(t, event) {
				starts++
			}
			steps := inTimeline(b, event)
			if !slices.Equal(moments[n].Steps, steps) || len(steps) != starts {
				t.Errorf("%d have started at %s\n   board: %q\ntimeline: %q", starts, event, moments[n].Steps, steps)
				break
			}
		}
		total += starts
	}
	if total == 0 {
		t.Error("the recording has no call")
	}
}

// startsStep reports whether an event is the first of a call or a subagent. An end without a cause is.
func startsStep(t *testing.T, text json.RawMessage) bool {
	var e struct{ Type, Cause string }
	fixture.NoError(t, json.Unmarshal(text, &e))
	isStep := strings.HasPrefix(e.Type, "tool.") || strings.HasPrefix(e.Type, "delegation.")
	isStart := e.Type == "tool.requested" || e.Type == "delegation.subagent.started"
	return isStart || (isStep && e.Cause == "")
}

// play sends hooks such as "Stop" and "SubagentStart:a" for the session "s".
func play(t *testing.T, tool, capture, script string) *publisher {
	p := newPublisher(t, tool, capture)
	for step := range strings.FieldsSeq("SessionStart UserPromptSubmit " + script) {
		hook, subagent, _ := strings.Cut(step, ":")
		members := ""
		switch {
		case hook == "Resume":
			hook, members = "SessionStart", `,"source":"resume"`
		case subagent != "":
			members = fmt.Sprintf(`,"agent_id":"id-%s","agent_type":%[1]q`, subagent)
		}
		p.hook(fmt.Appendf(nil, `{"session_id":"s","hook_event_name":%q%s}`, hook, members))
	}
	return p
}

// Covers R4660 and R4661.
func TestSubagentsSideBySide(t *testing.T) {
	t.Parallel()
	cases := []struct{ tool, script, want string }{
		{"claude-code", "SubagentStop:a", "a finished, b open"},
		{"claude-code", "SubagentStart:c SubagentStop:b SubagentStop:a SubagentStop:c", "a finished, b finished, c finished"},
		{"claude-code", "SubagentStop:a SubagentStart:a", "a finished, a open, b open"},
		{"claude-code", "SubagentStop:a Stop UserPromptSubmit SubagentStop:a", "a finished, a finished, b open"},
		{"claude-code", "SubagentStop:a SubagentStop:a SubagentStart:a", "a finished, a finished, a open, b open"},
		{"claude-code", "SubagentStop:c Stop UserPromptSubmit SubagentStart:c", "a open, b open, c finished, c open"},
		{"claude-code", "Stop SubagentStop:b", "a open, b finished"},
		{"claude-code", "Stop SubagentStop:b SessionEnd", "a unended, b finished"},
		{"claude-code", "Stop Resume", "a unended, b unended"},
		{"claude-code", "Stop Resume UserPromptSubmit SubagentStop:a", "a finished, b unended"},
		{"codex", "Stop UserPromptSubmit SubagentStop:a", "a finished, b open"},
		{"qwen-code", "SubagentStop:a", "a finished, b open"},
	}
	var publishers []*publisher
	for _, c := range cases {
		publishers = append(publishers, play(t, c.tool, "metadata", "SubagentStart:a SubagentStart:b "+c.script))
	}
	for i, board := range atLastOnBoard(t, publishers) {
		c := cases[i]
		if got := strings.Join(inTimeline(timeline.New("s"), publishers[i].sessions["s"]...), ", "); got != c.want {
			t.Errorf("%s, %s: the timeline has %q, want %q", c.tool, c.script, got, c.want)
		}
		if got := strings.Join(board.Steps, ", "); got != c.want {
			t.Errorf("%s, %s: the board has %q, want %q", c.tool, c.script, got, c.want)
		}
	}
}

// Another publisher may give a subject to only one of the two events.
//
// Covers R4701.
func TestSubagentWithOneSubject(t *testing.T) {
	t.Parallel()
	const event = `{"aep":"0.1","id":"e%d","seq":%[1]d,"type":"delegation.subagent.%s","session":"s","run":"r","agent":"x",` +
		`"source":"aep://test/agent/x","time":"2026-01-01T00:00:00Z",%s"data":{"agent_type":"a"}}`
	const subject = `"subject":"research",`
	var sessions [][]json.RawMessage
	for _, members := range [][2]string{{subject, ""}, {"", subject}} {
		sessions = append(sessions, []json.RawMessage{
			fmt.Appendf(nil, event, 0, "started", members[0]), fmt.Appendf(nil, event, 1, "stopped", members[1]),
			fmt.Appendf(nil, event, 2, "started", members[0]), fmt.Appendf(nil, event, 3, "stopped", members[1]),
		})
	}
	want := []string{"a finished", "a finished"}
	for i, moments := range onBoard(t, sessions...) {
		steps := inTimeline(timeline.New("s"), sessions[i]...)
		if !slices.Equal(steps, want) || !slices.Equal(moments[3].Steps, want) {
			t.Errorf("%s\n   board: %q\ntimeline: %q", sessions[i][0], moments[3].Steps, steps)
		}
	}
}

// Covers R4662.
func TestAdapterAcceptsTheRunThatStopNames(t *testing.T) {
	t.Parallel()
	cases := []struct {
		script   string
		wantStop bool
	}{
		{"Stop SubagentStop:a SubagentStop:b", false},
		{"Stop Resume", false},
		{"Stop SubagentStop:b", true},
		{"Stop UserPromptSubmit Stop SubagentStop:b", true},
		{"UserPromptSubmit Stop", true},
		{"UserPromptSubmit PreToolUse:b Stop SubagentStop:b", true},
	}
	captures := []string{"none", "metadata"}
	var publishers []*publisher
	for _, c := range cases {
		for _, capture := range captures {
			publishers = append(publishers, play(t, "claude-code", capture, "SubagentStart:a SubagentStart:b "+c.script))
		}
	}
	const cancel = `{"id":"c","type":"control.cancel","agent":"ann","session":"s","run":%q,"data":{"scope":"run"}}`
	for i, board := range atLastOnBoard(t, publishers) {
		c, p := cases[i/len(captures)], publishers[i]
		if (board.Stop != "") != c.wantStop {
			t.Errorf("%s: Stop names the run %q", c.script, board.Stop)
		}
		reply := p.mapper.Command(fmt.Appendf(nil, cancel, board.Stop), "", p.now).Events[0]
		if (reply.Type == "control.accepted") != c.wantStop {
			t.Errorf("%s: %s %v", c.script, reply.Type, reply.Data)
		}
	}
}
