package forward

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/follow"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// abandonedAfter is how much earlier than its peers a state may have last run, and
// still be in use. It covers a weekly schedule, or a refusal that nobody sees for days.
const abandonedAfter = 8 * 24 * time.Hour

// stored is the state of one webhook and one token.
type stored struct {
	origin
	webhook string    // path of the webhook's state file
	path    string    // webhook, or the parked file
	ran     time.Time // of the file, which a failed run renews too
}

// use is what other runs have noted about a state.
//
// Nothing tells which state a new one replaces. But if n states were running, the
// next n new ones may replace one each. So all n stay in use for that many heirs,
// or until they run again.
type use struct {
	// Heirs is how many more states may inherit. It holds while stored.ran equals Ran.
	Heirs int       `json:"heirs"`
	Ran   time.Time `json:"ran,omitzero"`
	// Returned is set once the token has run again after another one.
	Returned bool `json:"returned,omitempty"`
}

func (s stored) usePath() string { return parkedPath(s.webhook, s.token) + useSuffix }

// use returns the zero value if the file is unreadable, which keeps the state in use.
func (s stored) use() (u use) {
	text, _ := os.ReadFile(s.usePath())
	_ = json.Unmarshal(text, &u)
	return u
}

func (s stored) note(u use) error {
	text, _ := json.Marshal(u) // a time, a number and a flag
	return client.WriteFile(s.usePath(), text)
}

// listStates returns the states in dir, the one that ran last at the end.
func listStates(dir string) (states []stored, err error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		name, token, isParked := strings.Cut(entry.Name(), parkedInfix)
		info, err := entry.Info()
		if err != nil || !strings.HasSuffix(name, ".json") || strings.Contains(token, ".") {
			continue
		}
		s := stored{webhook: filepath.Join(dir, name), path: filepath.Join(dir, entry.Name()), ran: info.ModTime()}
		s.origin = originOf(s.webhook)
		if isParked {
			s.token = token
		}
		if s.host == "" { // a state for a whole host has the host's hash as its name
			s.host = name
		}
		states = append(states, s)
	}
	slices.SortStableFunc(states, byLastRun)
	return states, err
}

func byLastRun(a, b stored) int { return a.ran.Compare(b.ran) }

func where(states []stored, keep func(stored) bool) []stored {
	return slices.DeleteFunc(slices.Clone(states), func(s stored) bool { return !keep(s) })
}

// inUse returns those of a sorted group that a new state may replace. The last is always one.
func inUse(group []stored) []stored {
	return where(group, func(s stored) bool {
		last := group[len(group)-1]
		u := s.use()
		isReplaced := u.Ran.Equal(s.ran) && u.Heirs == 0
		return s.path == last.path || (!isReplaced && last.ran.Sub(s.ran) <= abandonedAfter)
	})
}

// countHeir notes that a new state may have replaced one of a group.
func countHeir(group []stored) error {
	running := len(where(group, func(s stored) bool { return !s.use().Ran.Equal(s.ran) }))
	for _, s := range group {
		u := s.use()
		if !u.Ran.Equal(s.ran) {
			u.Ran = s.ran
			u.Heirs = running
		}
		u.Heirs = max(u.Heirs-1, 0)
		if err := s.note(u); err != nil {
			return err
		}
	}
	return nil
}

// predecessors returns the states in use that a new one may replace: this webhook's under
// other tokens, and other webhooks' on its host.
func (o *Options) predecessors(states []stored) (ofWebhook, others []stored) {
	ofWebhook = where(states, func(s stored) bool { return s.webhook == o.Follow.State })
	// A webhook that has shared a token with this one runs beside it, and changes tokens with it.
	beside := map[string]bool{}
	for _, own := range ofWebhook {
		for _, s := range states {
			beside[s.webhook] = beside[s.webhook] || s.token == own.token
		}
	}
	others = where(states, func(s stored) bool { return s.origin == o.origin && !beside[s.webhook] })
	if len(ofWebhook) == 0 && len(others) == 0 {
		others = where(states, func(s stored) bool { return s.host == o.origin.host })
	}
	return inUse(ofWebhook), inUse(others)
}

// inherit writes a new state to path, if there is any to continue (R4896). The
// questions come first, so that the next run completes an interrupted copy.
func (o *Options) inherit(path string) error {
	states, err := listStates(o.StateDir)
	if err != nil {
		return err
	}
	ofWebhook, others := o.predecessors(states)
	ofToken := where(others, func(s stored) bool { return s.origin == o.origin })
	if err := o.copyQuestions(ofToken); err != nil {
		return err
	}
	var in follow.Inheritance
	if o.HasSince {
		in.Since = o.Follow.NotBefore
	}
	// What another webhook has got is no repeat if the user asks for it, or if it may be another fleet's.
	in.Forget = len(ofWebhook) == 0 && (o.HasSince || len(ofToken) == 0)
	// The state for the whole host was this webhook's too, so this is not its first run.
	if len(others) == 1 && filepath.Base(others[0].path) == o.origin.host {
		in = follow.Inheritance{}
		if err := takeQuestions(others[0].path, o.Follow.State); err != nil {
			return err
		}
	}
	for _, s := range slices.SortedStableFunc(slices.Values(slices.Concat(ofWebhook, others)), byLastRun) {
		in.From = append(in.From, s.path)
	}
	from, err := in.Write(path)
	if err != nil || from == "" {
		return err
	}
	line := "starting from the cursor in " + from
	if !in.Since.IsZero() {
		line += ", or from --since if that is earlier"
	}
	o.Log(line)
	return errors.Join(countHeir(ofWebhook), countHeir(others))
}

// copyQuestions copies the questions that this token has left waiting in other states.
// The originals stay, because their webhooks may run again.
func (o *Options) copyQuestions(from []stored) error {
	own := waiting{path: o.Follow.State + waitingSuffix}
	if err := own.load(); err != nil {
		return err
	}
	for _, s := range from {
		other := waiting{path: s.webhook + waitingSuffix}
		if err := other.load(); err != nil {
			return err
		}
		for _, q := range other.questions {
			isOwn := q.Token == s.token || (q.Token == "" && s.path == s.webhook)
			if !isOwn || own.byKey[q.Key] != nil || own.isOverfull() {
				continue
			}
			whole, err := q.read()
			if errors.Is(err, fs.ErrNotExist) { // a running process has settled it
				continue
			}
			if err != nil {
				return err
			}
			whole.Token, whole.Webhook = s.token, o.Webhook.urlDigest()
			if err := own.insert(whole); err != nil {
				return err
			}
		}
	}
	// Of several webhooks, this one may replace one that has not announced a question.
	if len(from) != 1 || exists(o.Follow.State+announcedSuffix) {
		return nil
	}
	return copyFile(from[0].webhook+announcedSuffix, o.Follow.State+announcedSuffix)
}

// takeQuestions copies the announced questions of a state that names no token. It moves
// the waiting ones, unless a running process will send them.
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
