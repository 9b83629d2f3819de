package sessions

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// lookupInterval is the time between two attempts of Digests.Fetch.
const lookupInterval = 500 * time.Millisecond

// Digests collects the digests of the texts under one question's ID. One goroutine
// uses it.
type Digests struct {
	ID string
	// Sums has the first aep.MaxDigests different ones. A question matches at most
	// two, so leaving out the rest cannot make an answer acceptable.
	Sums []string
	// Full says that one of the texts is at capture level full.
	Full bool
}

// AddListed adds the questions of a session's row.
func (d *Digests) AddListed(s Session) {
	for _, text := range s.Questions {
		d.add(text)
	}
}

// add adds an event if it is a question that has the ID and data.
func (d *Digests) add(text []byte) {
	var members map[string]json.RawMessage // a struct would also take "DATA" for data
	e, ok := render.Parse(text)
	if !ok || e.Type != render.QuestionType || e.ID != d.ID || e.Data == nil || json.Unmarshal(text, &members) != nil {
		return
	}
	sum, _ := aep.DigestOf(members["data"]) // it was just decoded
	if len(d.Sums) < aep.MaxDigests && !slices.Contains(d.Sums, sum) {
		d.Sums = append(d.Sums, sum)
	}
	var capture string
	_ = json.Unmarshal(members["capture"], &capture) // absent means metadata
	d.Full = d.Full || capture == "full"
}

// Fetch adds every text that the relay holds in a session, open or closed (R1741).
// It skips what the relay refuses to show, and retries other failures until ctx
// ends. An error means that texts may be missing.
func (d *Digests) Fetch(ctx context.Context, r *client.Relay, session string) error {
	// No place has all texts. The row outlasts trims, but has only open questions. The
	// buffer outlasts the history's trims, but leaves out a repeated source and ID.
	places := []func() error{
		func() error { return d.fetchRow(ctx, r, session) },
		func() error { return replay(ctx, r, inBuffer(session), d.add) },
		func() error { return replay(ctx, r, inLog(session), d.add) },
	}
	for {
		var failure error
		places = slices.DeleteFunc(places, func(read func() error) bool {
			err := read()
			if err == nil || client.Refused(err) {
				return true
			}
			failure = cmp.Or(failure, err)
			return false
		})
		if failure == nil || client.Pause(ctx, lookupInterval) != nil {
			return failure
		}
	}
}

func (d *Digests) fetchRow(ctx context.Context, r *client.Relay, session string) error {
	list, err := Fetch(ctx, r, Query{Only: session, Since: SinceEver, Limit: MaxLimit})
	for _, s := range list.Sessions {
		d.AddListed(s)
	}
	return err
}
