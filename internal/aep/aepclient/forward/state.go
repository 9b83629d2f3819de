package forward

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// Prefixes of a state's name, which say what identifies its webhook.
const (
	filePrefix = "file-"
	urlPrefix  = "url-"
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
	if err := o.joinHost(); err != nil {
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

// joinHost records the state's origin, and starts a new state from its host's
// latest one (R4896). A state that the user has removed is not new, because the
// record remains.
func (o *Options) joinHost() error {
	host := o.nameFor(o.Webhook.url.Host)
	own := origin{host, digest(host, o.Follow.Relay.Token)[:8]}
	recorded := originOf(o.Follow.State)
	if recorded == own {
		return nil
	}
	if recorded.host == "" && !exists(o.Follow.State) {
		if err := o.inherit(own); err != nil {
			return err
		}
	}
	return client.WriteFile(o.Follow.State+hostSuffix, []byte(own.host+" "+own.token+"\n"))
}

// inherit copies the host's latest state, if it has one. The state file comes
// last, so that the next run completes an interrupted copy.
func (o *Options) inherit(own origin) error {
	latest, err := latestState(o.StateDir, own)
	if err != nil || latest == "" {
		return err
	}
	// A state that is named after a file survives a new URL, so its questions are
	// still its own. Those that another token has read may be another fleet's.
	name := filepath.Base(latest)
	isRotated := strings.HasPrefix(name, urlPrefix) && originOf(latest) == own
	if isRotated || name == own.host {
		if err := takeQuestions(latest, o.Follow.State); err != nil {
			return err
		}
	}
	o.Log("starting from the cursor in " + latest)
	return copyFile(latest, o.Follow.State)
}

// latestState returns the path of the host's state that was saved last, or "".
// It prefers those of the same token, because another fleet's webhook may be ahead.
// A state that is for a whole host has origin.host as its name.
func latestState(dir string, own origin) (string, error) {
	entries, err := os.ReadDir(dir)
	var ofHost, ofToken []string
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		recorded := originOf(path)
		if recorded == own {
			ofToken = append(ofToken, path)
		} else if recorded.host == own.host || entry.Name() == own.host {
			ofHost = append(ofHost, path)
		}
	}
	return cmp.Or(savedLast(ofToken), savedLast(ofHost)), err
}

func savedLast(paths []string) (latest string) {
	var saved time.Time
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(saved) {
			latest, saved = path, info.ModTime()
		}
	}
	return latest
}

// takeQuestions copies the announced questions of another state. It moves the
// waiting ones, unless a running process will send them.
func takeQuestions(from, to string) error {
	if err := copyFile(from+announcedSuffix, to+announcedSuffix); err != nil {
		return err
	}
	if !exists(from+waitingSuffix) || exists(to+waitingSuffix) {
		return nil
	}
	if unlock, err := lockState(from); err == nil {
		defer unlock()
		return unlessMissing(platform.Rename(from+waitingSuffix, to+waitingSuffix))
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
