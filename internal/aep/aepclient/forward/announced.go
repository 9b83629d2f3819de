package forward

import (
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
)

const (
	// maxAnnounced is how many sent questions are remembered.
	maxAnnounced = 1024
	// maxDropped is a fleet's live questions (R5024), which may all be handed over at once.
	maxDropped = 10_000
)

// remembered has the keys of the latest questions of some kind, and stores them in a file.
type remembered struct {
	path    string
	digests []string // oldest first
}

// load reads the file, which may be missing.
func (r *remembered) load() error {
	const maxBytes = 64 * maxDropped
	return client.ReadFile(r.path, maxBytes, func(text []byte) error {
		r.digests = strings.Fields(string(text))
		return nil
	})
}

// hasCause reports whether e names a remembered question as its cause.
func (r *remembered) hasCause(e *render.Event) bool {
	keys := append(keysOf(e, e.Cause), oldKeyOf(e, e.Cause))
	return slices.ContainsFunc(r.digests, func(d string) bool { return slices.Contains(keys, d) })
}

// remember keeps a question among the latest, even if the file cannot be written.
func (r *remembered) remember(e *render.Event, limit int) error {
	r.digests = append(r.digests[max(len(r.digests)+1-limit, 0):], keyOf(e, e.ID))
	return client.WriteFile(r.path, []byte(strings.Join(r.digests, "\n")+"\n"))
}

// announced remembers the last questions that the webhook accepted. An agent asks
// a question again once only its terminal can take the answer, and names the
// first one in cause.
type announced remembered

func (a *announced) load() error { return (*remembered)(a).load() }

// repeats reports whether e asks an announced question again.
func (a *announced) repeats(e *render.Event) bool {
	return e.Type == QuestionType && e.InTerminal() && (*remembered)(a).hasCause(e)
}

func (a *announced) add(e *render.Event) error {
	if e.Type != QuestionType || e.InTerminal() {
		return nil
	}
	return (*remembered)(a).remember(e, maxAnnounced)
}
