package sessions

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
)

const noApprovals = "this relay lacks kept questions (GET /questions): upgrade it, or turn its aep surface on"

// FetchApprovals returns one page of kept questions, for the parameters of GET /questions (R5050).
func FetchApprovals(ctx context.Context, r *client.Relay, query url.Values) (page aep.ApprovalPage, err error) {
	body, err := ask(ctx, r, http.MethodGet, "/questions", query, noApprovals)
	if err != nil {
		return page, err
	}
	err = json.Unmarshal(body, &page)
	isStuck := page.More && (page.Next == "" || page.Next == query.Get("page"))
	if err != nil || page.Questions == nil || isStuck {
		return page, fmt.Errorf("%s did not answer with a list of questions: is this a Sluice relay?", r)
	}
	return page, nil
}
