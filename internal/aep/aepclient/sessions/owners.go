package sessions

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/client"
)

// AnswersFor has the patterns of the owners whose questions a token may answer. It is
// nil if the token may answer all.
type AnswersFor []string

// Covers reports whether the token may answer a session's questions.
func (a AnswersFor) Covers(s Session) bool {
	return a == nil || s.Owner == "" || slices.ContainsFunc(a, func(pattern string) bool {
		prefix, open := strings.CutSuffix(pattern, "*")
		return pattern == s.Owner || (open && strings.HasPrefix(s.Owner, prefix))
	})
}

// FetchAnswersFor reads the patterns of the relay's token from the first frame of a
// watch. They are nil if that fails.
func FetchAnswersFor(ctx context.Context, r *client.Relay) (AnswersFor, error) {
	var first firstFrame
	w := watch{relay: r, filter: Filter{"state": {"waiting"}}, watcher: &first, silence: maxSilence}
	err := r.InTurn(ctx, func() error { return w.attempt(ctx, func() {}) })
	if !errors.Is(err, errEnough) {
		return nil, err
	}
	return first.answersFor, nil
}

// firstFrame is a Watcher that ends its watch at once.
type firstFrame struct{ answersFor AnswersFor }

var errEnough = errors.New("no more frames are needed")

func (w *firstFrame) Frame(f Frame) error {
	w.answersFor = f.AnswersFor
	return errEnough
}

func (*firstFrame) Outage(string) {}
