package codexlink

import (
	"bytes"
	"encoding/json"
)

// ReviewsItself reports whether a hook's payload is a PermissionRequest that Codex's
// automatic reviewer decides. Only the transcript says so. If it cannot be read, the
// request counts as a person's.
func ReviewsItself(payload []byte) bool {
	hook, ok := parsePermissionHook(payload)
	if !ok {
		return false
	}
	var latest turnContext
	readTranscript(hook.Transcript, func(t *transcript) { latest = t.latestTurnContext() })
	if latest.Turn != "" && latest.Turn != hook.Turn {
		return false
	}
	return latest.Reviewer == "auto_review" || latest.Reviewer == "guardian_subagent" // the older name
}

// turnContext is the record of a turn's settings.
type turnContext struct {
	Turn     string `json:"turn_id"`
	Reviewer string `json:"approvals_reviewer"`
}

// latestTurnContext returns zero if it finds none.
func (t *transcript) latestTurnContext() turnContext {
	for line := range t.backward() {
		var record struct {
			Type    string
			Payload turnContext
		}
		if bytes.Contains(line, []byte(`"turn_context"`)) && json.Unmarshal(line, &record) == nil && record.Type == "turn_context" {
			return record.Payload
		}
	}
	return turnContext{}
}
