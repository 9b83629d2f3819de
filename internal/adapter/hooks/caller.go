package hooks

import (
	"bytes"

	"github.com/sluice-relay/sluice/codec/jsontext"
)

// ForeignCaller reports whether Cursor or Copilot CLI has run one of Claude Code's
// hooks, for which nothing is published or held (R2020). Do not ask it about another
// tool's hooks, whose own payloads may have a timestamp. getenv reads the hook's
// environment, and is nil if that is unknown. The payload need not be valid.
func ForeignCaller(payload []byte, getenv func(string) string) bool {
	payload = bytes.TrimPrefix(payload, []byte("\ufeff")) // which PowerShell may put before what it pipes
	start := jsontext.SkipSpace(payload, 0)
	if start == len(payload) || payload[start] != '{' {
		return false
	}
	for m := jsontext.MembersOf(payload[start:]); m.Next(); {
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
