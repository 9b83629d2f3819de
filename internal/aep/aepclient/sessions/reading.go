package sessions

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// lookupInterval is the time between two attempts of Reading.Fetch.
const lookupInterval = 500 * time.Millisecond

// Reading is what a reader has found under one question's ID. [Reading.Bind] makes an
// answer of it. One goroutine uses it.
type Reading struct {
	ID string
	// Digest is that of the first text that was added, or "". Unless a row has that text,
	// a later repeat takes its place, as it does in a row (R2501).
	Digest string
	// Full says that this text is at capture level full, or states no level.
	Full bool
	// Ceiling is the reader's, as the relay has stated it, or "".
	Ceiling string
	// Conflict says that the relay or the reader has found a second text.
	Conflict bool

	first      []byte  // the first text
	wording    string  // of that text
	row        Session // if it lists the question
	text       []byte  // the text with the Digest
	listed     bool    // a row has the text
	epoch, seq int64   // of the text with the Digest
}

// AddListed adds what a session's row says.
func (q *Reading) AddListed(s Session) {
	q.Ceiling = s.Ceiling
	q.Conflict = q.Conflict || slices.Contains(s.Conflicts, q.ID)
	for _, text := range s.Questions {
		q.add(text)
		if e, _ := render.Parse(text); e.ID == q.ID {
			q.row = s
		}
	}
	q.listed = q.Digest != ""
}

// add adds an event if it is a question that has the ID and data.
func (q *Reading) add(text []byte) {
	var members map[string]json.RawMessage // a struct would also take "DATA" for data
	e, ok := render.Parse(text)
	if !ok || e.Type != render.QuestionType || e.ID != q.ID || e.Data == nil || json.Unmarshal(text, &members) != nil {
		return
	}
	if q.wording != "" {
		q.Conflict = q.Conflict || q.wording != aep.WordingOfRepeat(text, q.first)
		isLater := cmp.Or(cmp.Compare(e.Epoch, q.epoch), cmp.Compare(e.Seq, q.seq)) > 0
		if q.Conflict || q.listed || !isLater {
			return
		}
	} else {
		q.first = slices.Clone(text)
		q.wording = aep.WordingOf(text)
	}
	q.text = slices.Clone(text)
	q.epoch, q.seq = e.Epoch, e.Seq
	q.Digest, _ = aep.DigestOf(members["data"]) // it was just decoded
	var capture string
	_ = json.Unmarshal(members["capture"], &capture) // may be absent (R4800)
	q.Full = capture == "full" || capture == ""
}

// FetchBuffered adds the texts in a session's buffer. That keeps a question which a
// forged ending has taken out of the row (R2506).
func (q *Reading) FetchBuffered(ctx context.Context, r *client.Relay, session string) error {
	return replay(ctx, r, inBuffer(session), q.add)
}

// Fetch adds every text that the relay holds in a session, open or closed (R1741).
// It skips what the relay refuses to show, and gives up if [client.TLSRejected]. It retries other
// failures until ctx ends, and then returns the last that the end has not caused. An error means
// that texts may be missing.
func (q *Reading) Fetch(ctx context.Context, r *client.Relay, session string) error {
	// No place has all texts. The row outlasts trims, but has only open questions. The
	// buffer outlasts the history's trims, but leaves out a repeated source and ID.
	fromReplay := func(questions selection) textSource {
		return func(ctx context.Context, mayAdd func() bool) error {
			err := replay(ctx, r, questions, func(text []byte) {
				if mayAdd() {
					q.add(text)
				}
			})
			return cmp.Or(err, ctx.Err()) // texts may have been left out
		}
	}
	sources := []textSource{
		func(ctx context.Context, _ func() bool) error { return q.fetchRow(ctx, r, session) }, // nothing comes before it
		fromReplay(inBuffer(session)),
		fromReplay(inLog(session)),
	}
	var lastCause error
	for {
		var failed []textSource
		var cause error
		for i, err := range readTogether(ctx, sources) {
			if client.TLSRejected(err) {
				return err
			}
			if err == nil || client.Refused(err) {
				continue
			}
			failed = append(failed, sources[i])
			if !errors.Is(err, ctx.Err()) {
				cause = cmp.Or(cause, err)
			}
		}
		if len(failed) == 0 {
			return nil
		}
		lastCause = cmp.Or(cause, lastCause)
		if client.Pause(ctx, lookupInterval) != nil {
			return cmp.Or(lastCause, context.Cause(ctx))
		}
		sources = failed
	}
}

// textSource reads the texts in one place. It calls mayAdd before it changes the Reading. That waits
// for the earlier sources, and returns false if ctx ends first.
type textSource func(ctx context.Context, mayAdd func() bool) error

// readTogether sends all requests at once, and returns the error of each. The first text decides
// the digest, so a source adds its texts when all earlier ones have returned.
//
// Until then it holds a connection, which an earlier one may need. So if any request is refused for
// lack of room, all give up, and those that had not finished are read one after another.
func readTogether(ctx context.Context, sources []textSource) []error {
	together, giveUp := context.WithCancel(ctx)
	defer giveUp()
	together = client.WithRelease(together, giveUp)
	errs := make([]error, len(sources))
	last := make(chan struct{})
	close(last)
	for i, read := range sources {
		earlier, done := last, make(chan struct{})
		last = done
		go func() {
			defer close(done)
			errs[i] = read(together, func() bool {
				select {
				case <-earlier:
					return true
				case <-together.Done():
					return false
				}
			})
			<-earlier
			if errs[i] != nil && together.Err() != nil && ctx.Err() == nil {
				errs[i] = read(ctx, func() bool { return true })
			}
		}()
	}
	<-last
	return errs
}

func (q *Reading) fetchRow(ctx context.Context, r *client.Relay, session string) error {
	list, err := Fetch(ctx, r, Query{Only: session, Since: SinceEver, Limit: MaxLimit})
	q.Ceiling = list.Ceiling // the log may have a text of a session that is not listed
	for _, s := range list.Sessions {
		q.AddListed(s)
	}
	return err
}
