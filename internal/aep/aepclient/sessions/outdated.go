package sessions

import (
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/internal/client"
)

// OutdatedText words a relay's reason why its rows may be old (R1630). It returns "" for "".
func OutdatedText(reason string) string {
	if reason == "" {
		return ""
	}
	return "the list may be old: " + client.Clean(reason)
}

// Doubt returns why the list may lack a connected session, or nil.
func (l List) Doubt() error {
	switch {
	case l.Outdated != "":
		return errors.New(OutdatedText(l.Outdated))
	case l.Missed != nil:
		return fmt.Errorf("connected sessions may have been missed: %w", l.Missed)
	}
	return nil
}
