package sessions

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
)

const noApprovals = "this relay lacks kept questions (GET /questions): upgrade it, or turn its aep surface on"

// FetchApprovals returns one page of kept questions, for the parameters of GET /questions (R5050).
// It fails if the relay has ignored a selector.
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
	for _, name := range aep.ApprovalSelectors {
		if query.Has(name) && !slices.Contains(page.Selected, name) {
			return aep.ApprovalPage{}, fmt.Errorf("the relay at %s cannot select by %q: upgrade it to Sluice 1.14 or later", r, name)
		}
	}
	return page, nil
}
