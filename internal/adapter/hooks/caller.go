package hooks

import (
	"bytes"
	"encoding/json"
	"path"
	"strings"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// ForeignCaller reports whether Cursor or Copilot CLI has run one of Claude Code's
// hooks, for which nothing is published or held (R2020). Do not ask it about another
// tool's hooks, whose own payloads may have a timestamp. getenv reads the hook's
// environment, and is nil if that is unknown. The payload need not be valid.
func ForeignCaller(payload []byte, getenv func(string) string) bool {
	for m := rawjson.MembersOf(objectIn(payload)); m.Next(); {
		switch string(m.Name()) {
		case "cursor_version":
			return true
		case "timestamp":
			// The variable alone will not do: a Claude Code that Copilot starts inherits it.
			if getenv != nil && getenv("COPILOT_CLI") != "" {
				return true
			}
		}
	}
	return false
}

// CalledByVSCode reports whether Copilot in VS Code has run one of Claude Code's hooks,
// and returns the chat's folder, or "" (R3065). The payload need not be valid.
func CalledByVSCode(payload []byte) (dir string, ok bool) {
	var transcript string
	hasTimestamp := false
	for m := rawjson.MembersOf(objectIn(payload)); m.Next(); {
		switch string(m.Name()) {
		case "timestamp":
			hasTimestamp = true
		case "cwd":
			_ = json.Unmarshal(m.Value, &dir) // a member of another type counts as absent
		case "transcript_path":
			_ = json.Unmarshal(m.Value, &transcript) // likewise
		}
	}
	// Claude Code sends no timestamp. If a later version does, its sessions must not vanish.
	folder := path.Dir(strings.ReplaceAll(transcript, `\`, "/"))
	isClaudeCode := path.Base(path.Dir(folder)) == "projects"
	return dir, hasTimestamp && !isClaudeCode
}

// objectIn returns a payload from its opening brace on, or else an empty object.
func objectIn(payload []byte) []byte {
	payload = bytes.TrimPrefix(payload, []byte("\ufeff")) // which PowerShell may put before what it pipes
	start := rawjson.SkipSpace(payload, 0)
	if start == len(payload) || payload[start] != '{' {
		return []byte("{}")
	}
	return payload[start:]
}
