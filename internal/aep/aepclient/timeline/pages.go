package timeline

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/sluice-relay/sluice/internal/client"
)

// pageEvents is the most that a relay puts on a page (R60).
const pageEvents = "10000"

// page is an answer of GET /sessions/events (R840, R841).
type page struct {
	Events       []json.RawMessage
	Cursor, Next string
	Incomplete   bool     // the session had earlier events, which the relay has lost (R1241)
	OtherFleets  []string `json:"other_fleets"`
}

// fetchPages adds all pages of the session in one fleet or, as a replay does, for
// "" in every fleet that the token sees. It reports whether the relay has pages.
func (b *Builder) fetchPages(ctx context.Context, r *client.Relay, fleet string) (paged bool, err error) {
	query := url.Values{"session": {b.session}, "last": {pageEvents}}
	if fleet != "" {
		query.Set("fleet", fleet)
	}
	var others []string
	for {
		p, err := fetchPage(ctx, r, query)
		switch {
		case err != nil:
			return true, err
		case p.Cursor == "" && fleet == "" && !query.Has("page"):
			return false, nil
		case p.Cursor == "" || (p.Next != "" && (p.Next == query.Get("page") || len(p.Events) == 0)):
			return true, ErrCut
		}
		for _, text := range p.Events {
			b.Add(text)
		}
		b.incomplete = b.incomplete || p.Incomplete
		if fleet == "" && others == nil {
			others = p.OtherFleets
		}
		query.Set("page", p.Next)
		if p.Next == "" {
			break
		}
	}
	for _, other := range others {
		if other != "" && err == nil {
			_, err = b.fetchPages(ctx, r, other)
		}
	}
	return true, err
}

// fetchPage returns the zero page if the relay does not serve the route.
func fetchPage(ctx context.Context, r *client.Relay, query url.Values) (p page, err error) {
	err = r.InTurn(ctx, func() (err error) {
		p, err = fetchPageOnce(ctx, r, query)
		return err
	})
	return p, err
}

func fetchPageOnce(ctx context.Context, r *client.Relay, query url.Values) (p page, err error) {
	req, err := r.Request(ctx, http.MethodGet, "/sessions/events", query, nil)
	if err != nil {
		return p, err
	}
	answer, err := r.Do(req)
	if err != nil {
		return p, requestError(ctx, err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		err := client.AnswerError(answer, client.ReadAnswer(answer), r.AEPAdvice())
		if client.Refused(err) || answer.StatusCode == http.StatusNotImplemented {
			return p, nil
		}
		return p, err // it may pass, and a replay would show a part as the whole
	}
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxLineBytes))
	if err != nil {
		return p, fmt.Errorf("reading the relay's response: %w", requestError(ctx, err))
	}
	if json.Unmarshal(body, &p) != nil {
		return page{}, nil
	}
	return p, nil
}
