package sessions

import "github.com/sluice-relay/sluice/internal/client"

// OutdatedText words a relay's reason why its rows may be old (R1630). It returns "" for "".
func OutdatedText(reason string) string {
	if reason == "" {
		return ""
	}
	return "the list may be old: " + client.Clean(reason)
}
