package aepserver

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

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
	q, refusal := parseQuestionQuery(x)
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
		return json.Marshal(page)
	})
}

// parseQuestionQuery returns the request's parameters, or what is wrong with them.
func parseQuestionQuery(x *serve.Exchange) (q keeper.ListQuery, refusal string) {
	q.Limit = defaultQuestions
	for name, value := range http1.QueryPairs(x.Head.RawQuery) {
		var err error
		switch name {
		case "fleet":
			q.Fleet = strings.Clone(value)
		case "state":
			q.State = strings.Clone(value)
			if !slices.Contains(aep.ApprovalStates, value) {
				return q, "state must be one of " + strings.Join(aep.ApprovalStates, ", ")
			}
		case "since":
			var valid bool
			if q.Since, valid = parseSince(value, x.Now()); !valid {
				return q, "since must be an RFC 3339 time, or a duration such as 90m or 2d"
			}
		case "limit":
			if q.Limit, err = strconv.Atoi(value); err != nil || q.Limit < 1 || q.Limit > maxQueryCount {
				return q, fmt.Sprintf("limit must be a whole number from 1 to %d (fixed limit)", maxQueryCount)
			}
		case "page":
			if q.After, err = strconv.ParseUint(value, 10, 63); err != nil && value != "" {
				return q, "page must be the value of next in the previous response"
			}
		}
	}
	return q, ""
}

// KeptStats returns the figures of the kept questions. Any goroutine.
func (s *Surface) KeptStats() keeper.Stats { return s.keeper.Stats() }
