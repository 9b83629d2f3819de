package views

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/adapter/outbox"
	"github.com/sluice-relay/sluice/internal/adapter/redact"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/timeline"
	"github.com/sluice-relay/sluice/internal/aep/board"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
)

// publisher turns a tool's hooks into events, as the adapter does.
type publisher struct {
	t        *testing.T
	tool     string
	mapper   *hooks.Mapper
	settings adapter.Settings
	redactor *redact.Redactor
	now      time.Time
	sessions map[string][]json.RawMessage
}

func newPublisher(t *testing.T, tool, capture string) *publisher {
	return &publisher{
		t: t, tool: tool, mapper: hooks.NewMapper(hooks.Lookup(tool), hooks.Options{NewID: outbox.NewID}),
		settings: adapter.Settings{Capture: capture, AttentionCapture: capture}, redactor: redact.New(redact.Options{}),
		now: time.Unix(1e9, 0), sessions: map[string][]json.RawMessage{},
	}
}

func (p *publisher) hook(payload []byte) {
	p.now = p.now.Add(time.Second)
	result, err := p.mapper.Hook(payload, p.now)
	fixture.NoError(p.t, err)
	for _, draft := range result.Events {
		event, isPublished := p.settings.EventOf(draft, p.tool, p.redactor, p.now)
		if !isPublished {
			continue
		}
		event.Extra["seq"] = len(p.sessions[event.Session])
		text, err := event.Encode("aep://test/agent", p.tool)
		fixture.NoError(p.t, err)
		p.sessions[event.Session] = append(p.sessions[event.Session], text)
	}
}

// shown is what the board makes of a session's events.
type shown struct {
	Steps []string // each call and subagent with its outcome, sorted
	Stop  string   // the run that Stop names while the row has none
}

// onBoard returns, for each session, what is shown after each event.
func onBoard(t *testing.T, sessions ...[]json.RawMessage) (all [][]shown) {
	nodetest.Need(t)
	dir := t.TempDir()
	assets, file := filepath.Join(dir, "assets"), filepath.Join(dir, "events.json")
	fixture.NoError(t, board.Page().Write(assets))
	text, err := json.Marshal(sessions)
	fixture.NoError(t, err)
	fixture.NoError(t, os.WriteFile(file, text, 0o600))
	script := nodetest.Start(t, "board.mjs", exec.Command("node", "testdata/board.mjs", assets, file))
	for _, events := range sessions {
		moments := make([]shown, len(events))
		for n := range moments {
			script.Next(&moments[n])
			steps := moments[n].Steps
			for i, step := range steps {
				steps[i] = inCommonWords.Replace(step)
			}
			slices.Sort(steps)
		}
		all = append(all, moments)
	}
	return all
}

// atLastOnBoard returns what is shown after all events of each publisher's session "s".
func atLastOnBoard(t *testing.T, publishers []*publisher) (last []shown) {
	var sessions [][]json.RawMessage
	for _, p := range publishers {
		sessions = append(sessions, p.sessions["s"])
	}
	for _, moments := range onBoard(t, sessions...) {
		last = append(last, moments[len(moments)-1])
	}
	return last
}

// inCommonWords turns the board's outcomes into the timeline's.
var inCommonWords = strings.NewReplacer(" done", " finished", " running", " open", " waiting", " open", " none", " unended", " unanswered", " unended")

// inTimeline returns each call and subagent with its status, sorted.
// It first adds the events to b.
func inTimeline(b *timeline.Builder, events ...json.RawMessage) (steps []string) {
	for _, event := range events {
		b.Add(event)
	}
	var walk func(nodes []*timeline.Node)
	walk = func(nodes []*timeline.Node) {
		for _, n := range nodes {
			if n.Kind == timeline.KindTool || n.Kind == timeline.KindDelegation {
				steps = append(steps, n.Name+" "+string(n.Status))
			}
			walk(n.Children)
		}
	}
	walk(b.Timeline().Children)
	slices.Sort(steps)
	return steps
}
