package adapter

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const (
	presenceFile = "presence.json"

	// AwayWait is how long a hook waits while the user is [Away].
	AwayWait = maxQuestionTimeout
)

// Presence is where the user has said that they are, or "". A terminal's idle
// time cannot tell: Codex's windows share one process, and a change of focus
// counts as a key.
type Presence string

// The places of the user.
const (
	Here Presence = "here" // no hook keeps a dialog from showing
	Away Presence = "away" // hooks wait for AwayWait
)

// SavePresence records the user's presence in dir, where a running adapter
// looks for it.
func SavePresence(dir string, p Presence) error {
	path := filepath.Join(dir, presenceFile)
	if p == "" {
		if err := platform.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	if err := makeDir(dir); err != nil {
		return err
	}
	return client.WritePrivateJSON(path, p)
}

func (s *server) presence() (p Presence) {
	if readJSON(filepath.Join(s.cfg.Dir, presenceFile), &p) != nil || (p != Here && p != Away) {
		return ""
	}
	return p
}

// waits returns how long to hold a hook of the worker's tool.
func (w *worker) waits(h *hold, p Presence) hooks.Waits {
	waits := w.server.cfg.waits(h.mayWait, p)
	if h.offline && p != Away { // for a user who is there, only a wait beside the dialog delays nobody
		waits = hooks.Waits{hooks.DialogDuring: waits[hooks.DialogDuring]}
	}
	if limit := hooks.Lookup(w.agent).MaxWait; limit > 0 {
		for i := range waits {
			waits[i] = min(waits[i], limit)
		}
	}
	return waits
}

// waits returns how long to hold a question's hook that the tool lets run for
// mayWait (see hooks.Origin).
func (s Settings) waits(mayWait time.Duration, p Presence) (w hooks.Waits) {
	timeout := time.Duration(s.QuestionTimeout)
	if p == Away {
		timeout = AwayWait
	}
	w[hooks.DialogDuring] = timeout
	if s.Upgraded() && !s.QuestionTimeoutGiven && mayWait > HookTimeout {
		w[hooks.DialogDuring] = hooks.DialogWait
	}
	if p != Here {
		w[hooks.DialogAfter] = timeout
		if s.HeadlessWait || !s.Upgraded() {
			w[hooks.DialogNever] = timeout
		}
	}
	if mayWait > 0 { // the adapter must let go before the tool does
		for i := range w {
			w[i] = min(w[i], mayWait-min(mayWait/10, time.Minute))
		}
	}
	return w
}
