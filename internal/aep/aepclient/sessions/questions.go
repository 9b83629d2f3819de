package sessions

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/sse"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// maxQuestionBytes is four times the default of AEP_MAX_BODY.
const maxQuestionBytes = 64 << 20

// FetchOmitted returns s with the whole text of each question that the list has
// without its data (R60). A question that it cannot find stays as it is.
func FetchOmitted(ctx context.Context, r *client.Relay, s Session) (Session, error) {
	omitted := map[place]int{}
	for i, text := range s.Questions {
		if q, ok := render.Parse(text); ok && q.Data == nil {
			omitted[placeOf(q)] = i
		}
	}
	s.Questions = slices.Clone(s.Questions)
	take := func(text []byte) {
		q, _ := render.Parse(text)
		if i, ok := omitted[placeOf(q)]; ok && q.Data != nil {
			s.Questions[i] = bytes.Clone(text)
			delete(omitted, placeOf(q))
		}
	}
	var err error
	for _, questions := range []selection{inBuffer(s.Name), inLog(s.Name)} {
		if len(omitted) > 0 {
			err = replay(ctx, r, questions, take)
		}
	}
	if len(omitted) == 0 {
		return s, nil
	}
	return s, err
}

// place tells apart the events of a session, even those that repeat an ID.
type place struct {
	source, id string
	epoch, seq int64
}

func placeOf(e render.Event) place { return place{e.Source, e.ID, e.Epoch, e.Seq} }

// selection is a query for a session's questions. It may select those of others too.
type selection struct {
	session string
	query   url.Values
}

// inBuffer selects the questions in a session's buffer.
func inBuffer(session string) selection {
	from, _ := json.Marshal([]map[string]string{{"session": session}}) // strings cannot fail
	return selection{session, url.Values{"filter": {questionFilter(session)}, "from": {string(from)}}}
}

// inLog selects a session's questions in the whole log.
func inLog(session string) selection {
	return selection{session, url.Values{"filter": {questionFilter(session)}, "cursor": {"start"}}}
}

func questionFilter(session string) string {
	filter := publish.Narrow(map[string]any{"type": render.QuestionType}, "session", session)
	text, _ := json.Marshal(filter) // strings cannot fail
	return string(text)
}

// replay passes on the session's events of a finite stream, with its duplicates. take borrows
// the text until it returns.
func replay(ctx context.Context, r *client.Relay, s selection, take func(text []byte)) error {
	if aep.IsKeptSession(s.session) { // only this route also reads the question's record
		texts, err := fetchEvents(ctx, r, url.Values{"session": {s.session}, "filter": s.query["filter"]})
		for _, text := range texts {
			take(text)
		}
		return err
	}
	takeOwn := func(text []byte) {
		if e, _ := render.Parse(text); publish.FitsFilter(s.session) || e.Session == s.session {
			take(text)
		}
	}
	return r.InTurn(ctx, func() error { return replayOnce(ctx, r, s.query, takeOwn) })
}

func replayOnce(ctx context.Context, r *client.Relay, query url.Values, take func(text []byte)) error {
	query.Set("live", "0")
	req, err := r.StreamRequest(ctx, query)
	if err != nil {
		return err
	}
	resp, err := r.Do(req)
	if err != nil {
		return client.WithoutURL(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return client.AnswerError(resp, client.ReadAnswer(resp), r.AEPAdvice())
	}
	stream := client.Replay{Decoder: sse.Decoder{MaxLineBytes: maxQuestionBytes, MaxEventBytes: maxQuestionBytes}}
	return stream.ReadAll(client.StreamBody(resp), func(item sse.Item) {
		if item.Kind == sse.KindEvent {
			take(item.Data)
		}
	})
}
