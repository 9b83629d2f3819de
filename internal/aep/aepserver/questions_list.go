package aepserver

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/auth"
)

const defaultQuestions = 1000

// listQuestions implements GET /questions, the records of kept questions (R5050).
func (s *Surface) listQuestions(x *serve.Exchange, g *auth.Grant) {
	if !s.guarded(x) || !permitted(x, g, auth.Observe) || refuseRepeated(x, parametersOf["/questions"]...) || !s.mayKeep(x) {
		return
	}
	q, selected, refusal := parseQuestionQuery(x)
	if refusal != "" {
		respond(x, 400, textCORSFields, []byte(refusal+"\n"))
		return
	}
	s.runInQueue(x, g, jsonType.Value, func(queue *listing.Queue) ([]byte, error) {
		defer queue.BeginList()()
		page, err := s.keeper.List(g, q)
		if err != nil {
			return nil, err
		}
		page.Selected = selected
		return json.Marshal(page)
	})
}

// parseQuestionQuery returns the request's parameters and its selectors' names, or what is wrong with them.
func parseQuestionQuery(x *serve.Exchange) (q keeper.ListQuery, selected []string, refusal string) {
	q.Limit = defaultQuestions
	texts := map[string]*string{"fleet": &q.Fleet, "state": &q.State, "by": &q.By, "session": &q.Session, "key": &q.Key}
	times := map[string]*time.Time{"since": &q.Since, "asked_since": &q.AskedSince, "asked_before": &q.AskedBefore}
	for name, value := range http1.QueryPairs(x.Head.RawQuery) {
		if slices.Contains(aep.ApprovalSelectors, name) {
			selected = appendOnce(selected, strings.Clone(name))
		}
		var err error
		switch {
		case name == "state" && !slices.Contains(aep.ApprovalStates, value):
			return q, nil, "state must be one of " + strings.Join(aep.ApprovalStates, ", ")
		case texts[name] != nil && value == "": // most likely an unset variable
			return q, nil, "the query parameter " + name + " is empty; to select any, leave it out"
		case texts[name] != nil:
			*texts[name] = strings.Clone(value)
		case times[name] != nil:
			var valid bool
			if *times[name], valid = parseSince(value, x.Now()); !valid {
				return q, nil, name + " must be an RFC 3339 time, or a duration such as 90m or 2d"
			}
		case name == "limit":
			if q.Limit, err = strconv.Atoi(value); err != nil || q.Limit < 1 || q.Limit > maxQueryCount {
				return q, nil, fmt.Sprintf("limit must be a whole number from 1 to %d (fixed limit)", maxQueryCount)
			}
		case name == "page":
			if q.After, err = strconv.ParseUint(value, 10, 63); err != nil && value != "" {
				return q, nil, "page must be the value of next in the previous response"
			}
		}
	}
	return q, selected, ""
}

// KeptStats returns the figures of the kept questions. Any goroutine.
func (s *Surface) KeptStats() keeper.Stats { return s.keeper.Stats() }
