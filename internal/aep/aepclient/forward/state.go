package forward

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// Prefixes of a state's name, which say what identifies its webhook.
const (
	filePrefix = "file-"
	urlPrefix  = "url-"
)

const (
	// parkedInfix precedes the token's hash in the name of a state that did not run last.
	parkedInfix = ".of-"
	// maxParked is how many such states a webhook keeps, each of up to about 90 KiB.
	maxParked = 256
)

// stateName returns the name of this webhook's state in Options.StateDir (R4895).
func (o *Options) stateName() (string, error) {
	if o.Webhook.file == nil {
		return urlPrefix + o.nameFor(o.Webhook.url.String()), nil
	}
	path, err := filepath.Abs(o.Webhook.path)
	return filePrefix + o.nameFor(path), err
}

func (o *Options) nameFor(destination string) string {
	return digest(o.Follow.Relay.String(), o.Follow.Filter, destination)[:12] + ".json"
}

// openState locks the state. If Follow.State is empty, it first sets it to this
// webhook's file in StateDir.
func (o *Options) openState() (unlock func(), err error) {
	if o.Follow.State != "" {
		return lockState(o.Follow.State)
	}
	name, err := o.stateName()
	if err != nil {
		return nil, fmt.Errorf("state file: %w", err)
	}
	o.Follow.State = filepath.Join(o.StateDir, name)
	if unlock, err = lockState(o.Follow.State); err != nil {
		return nil, err
	}
	o.origin.host = o.nameFor(o.Webhook.url.Host)
	o.origin.token = digest(o.origin.host, o.Follow.Relay.Token)[:8]
	if err := o.switchToken(); err != nil {
		unlock()
		return nil, fmt.Errorf("state file: %w", err)
	}
	return unlock, nil
}

// origin says for whom a state was last opened. Its zero value means that nothing is recorded.
type origin struct {
	host  string // hash of the relay, the filter and the webhook's host
	token string // hash of the relay's token
}

func originOf(state string) origin {
	text, _ := os.ReadFile(state + hostSuffix)
	host, token, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	return origin{host, token}
}

func parkedPath(state, token string) string { return state + parkedInfix + token }

// switchToken makes the state file this token's, and parks the last token's (R4895).
// The next run completes a switch that was interrupted after any step.
func (o *Options) switchToken() error {
	state := o.Follow.State
	last := originOf(state)
	parked := parkedPath(state, o.origin.token)
	isOwn := last == o.origin || (last.host == "" && exists(state))
	// The record of the origin outlasts a state that the user has removed, to start afresh.
	wasRemoved := last.host != "" && !exists(state) && !exists(parkedPath(state, last.token))
	var err error
	switch {
	case exists(parked):
		err = stored{origin: o.origin, webhook: state}.note(use{Returned: true})
	case !isOwn && !wasRemoved:
		err = o.inherit(parked)
	}
	if err != nil {
		return err
	}
	if !isOwn && last.host != "" {
		if err := park(state, last.token); err != nil {
			return err
		}
	}
	if last != o.origin {
		if err := client.WriteFile(state+hostSuffix, []byte(o.origin.host+" "+o.origin.token+"\n")); err != nil {
			return err
		}
	}
	if !exists(parked) {
		return nil
	}
	if err := platform.Rename(parked, state); err != nil {
		return err
	}
	return o.pruneParked()
}

// park sets a token's state aside. Its questions go on waiting, under its name.
func park(state, token string) error {
	w := waiting{path: state + waitingSuffix}
	if err := w.load(); err != nil {
		return err
	}
	for _, q := range w.questions { // earlier releases name no token until here
		q.Token = cmp.Or(q.Token, token)
	}
	if len(w.questions) > 0 {
		if err := w.saveList(); err != nil {
			return err
		}
	}
	return unlessMissing(platform.Rename(state, parkedPath(state, token)))
}

// pruneParked removes the oldest states beyond maxParked. Tokens that have never
// returned go first, so that one which changes at each run displaces no standing one.
func (o *Options) pruneParked() error {
	states, err := listStates(o.StateDir)
	parked := where(states, func(s stored) bool { return s.webhook == o.Follow.State && s.path != s.webhook })
	if err != nil || len(parked) <= maxParked {
		return err
	}
	passing := where(parked, func(s stored) bool { return !s.use().Returned })
	standing := where(parked, func(s stored) bool { return s.use().Returned })
	for _, s := range slices.Concat(passing, standing)[:len(parked)-maxParked] {
		if err := errors.Join(unlessMissing(os.Remove(s.usePath())), os.Remove(s.path)); err != nil {
			return err
		}
	}
	return nil
}

// copyFile does nothing if from is missing.
func copyFile(from, to string) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return unlessMissing(err)
	}
	return client.WriteFile(to, text)
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
