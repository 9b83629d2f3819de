package codexlink

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	completed = `{"type":"task_complete","root_turn_id":"root","turn_id":"t","last_agent_message":"All is well."}`
	aborted   = `{"type":"turn_aborted","root_turn_id":"root","turn_id":"t","reason":"interrupted"}`
)

func eventLine(payload string) string { return `{"type":"event_msg","payload":` + payload + "}\n" }

// R2898
func TestTurnEnd(t *testing.T) {
	other := eventLine(`{"type":"token_count"}`)
	for name, test := range map[string]struct{ transcript, want string }{
		"completed":       {other + eventLine(completed), completed},
		"aborted":         {eventLine(aborted) + other, aborted},
		"at work":         {eventLine(`{"type":"task_started","turn_id":"t"}`), ""},
		"another turn":    {eventLine(`{"type":"task_complete","turn_id":"earlier"}`), ""},
		"a tool's output": {`{"type":"response_item","payload":` + completed + "}\n", ""},
		"half written":    {eventLine(completed)[:90], ""},
		"long ago":        {eventLine(completed) + strings.Repeat(other, maxRecordsAfterEnd+1), ""},
	} {
		path := filepath.Join(t.TempDir(), "rollout.jsonl")
		if err := os.WriteFile(path, []byte(test.transcript), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := TurnEnd(path, "t"); string(got) != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func FuzzParseTurnEnd(f *testing.F) {
	f.Add(eventLine(completed))
	f.Add(eventLine(aborted))
	f.Fuzz(func(t *testing.T, line string) {
		if end := parseTurnEnd([]byte(line), "t"); end != nil && !json.Valid(end) {
			t.Errorf("got %q", end)
		}
	})
}
