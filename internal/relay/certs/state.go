package certs

import (
	"encoding/json"
	"errors"
	"io/fs"
	"time"
)

const (
	stateVersion = 1
	stateSuffix  = "+state" // no host name has a plus
)

// state is what a name must remember over a restart, to spare the authority's limits
// (R1527).
type state struct {
	Version int `json:"version"`

	// No order is placed for Pause from Since on. Refusal is the reason, or "" if a
	// certificate was issued then.
	Since   time.Time     `json:"since,omitzero"`
	Pause   time.Duration `json:"pause_ns,omitzero"`
	Refusal string        `json:"refusal,omitempty"`

	// The URL of an order that may have been issued, and its key as PEM.
	Order string `json:"order,omitempty"`
	Key   string `json:"key,omitempty"`
}

// justIssued reports whether the pause after an issuance still lasts.
func (s *state) justIssued() bool { return s.Refusal == "" && time.Since(s.Since) < s.Pause }

func (d *domain) loadState() {
	text, err := d.dir.read(d.name + stateSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var s state
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err == nil && s.Order != "" {
		_, err = parseKey([]byte(s.Key))
	}
	if err != nil || s.Version != stateVersion {
		d.log.Warn("ignoring an unreadable state of orders", "name", d.name, "dir", string(d.dir), "version", s.Version, "error", err)
		return
	}
	if now := time.Now(); s.Since.After(now) { // the clock was set back
		s.Since = now
	}
	d.state = s
}

func (d *domain) saveState() {
	d.state.Version = stateVersion
	text, err := json.Marshal(&d.state)
	if err == nil {
		err = d.dir.write(d.name+stateSuffix, text)
	}
	if err != nil {
		d.log.Error("cannot store the state of orders, so a restart may order too soon", "name", d.name, "error", err)
	}
}
