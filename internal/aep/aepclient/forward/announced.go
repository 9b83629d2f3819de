package forward

import (
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
)

const (
	// maxAnnounced is how many questions are remembered.
	maxAnnounced = 1024
	// maxAnnouncedBytes fits their digests.
	maxAnnouncedBytes = 64 * maxAnnounced
)

// announced remembers the last questions that the webhook accepted. An agent asks
// a question again once only its terminal can take the answer, and names the
// first one in cause.
type announced struct {
	path    string
	digests []string // oldest first
}

// load reads the file, which may be missing.
func (a *announced) load() error {
	return client.ReadFile(a.path, maxAnnouncedBytes, func(text []byte) error {
		a.digests = strings.Fields(string(text))
		return nil
	})
}

// repeats reports whether e asks an announced question again.
func (a *announced) repeats(e *render.Event) bool {
	if e.Type != QuestionType || !e.InTerminal() {
		return false
	}
	keys := append(keysOf(e, e.Cause), oldKeyOf(e, e.Cause))
	return slices.ContainsFunc(a.digests, func(d string) bool { return slices.Contains(keys, d) })
}

// add remembers a question, even if the file cannot be written.
func (a *announced) add(e *render.Event) error {
	if e.Type != QuestionType || e.InTerminal() {
		return nil
	}
	a.digests = append(a.digests[max(len(a.digests)+1-maxAnnounced, 0):], keyOf(e, e.ID))
	return client.WriteFile(a.path, []byte(strings.Join(a.digests, "\n")+"\n"))
}
