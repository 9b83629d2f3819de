package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"

	"github.com/sluice-relay/sluice/codec/rawjson"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// maxActionBytes bounds an action's body, and its outcome in answers and logs.
const maxActionBytes = 1 << 10

// ActionSource is a Source on which operators can act.
type ActionSource interface {
	// Actions returns the names of all actions.
	Actions() []string
	// Act runs one of them and says what it did. The operator of
	// one fleet gets here only with adminapi.Disconnect. An error other than a
	// [report.RefusedError] means that the relay cannot act right now.
	Act(ctx context.Context, who Operator, action, target string) (string, error)
}

// serveAction runs an action and logs its outcome (R683).
func (s *Server) serveAction(source ActionSource, action string) operatorHandler {
	return func(w http.ResponseWriter, r *http.Request, who Operator) {
		log := s.cfg.Log.With("action", action, "grant", who.Name(), "fleet", cmp.Or(who.Fleet, "(all)"), "client", r.RemoteAddr)
		if who.Fleet != "" && action != adminapi.Disconnect {
			log.Info("operator action", "ok", false, "outcome", strings.TrimSpace(textOneFleet))
			writeText(w, http.StatusForbidden, textOneFleet)
			return
		}
		target, ok := readTarget(w, r)
		if !ok {
			return
		}
		// Not the request's context: the log must be right even if the client leaves.
		ctx, cancel := context.WithTimeout(s.base, s.timing.write/2)
		defer cancel()
		outcome, err := source.Act(ctx, who, action, target)
		if err != nil {
			outcome = err.Error()
		}
		outcome = report.Clean(outcome, maxActionBytes)
		log.Info("operator action", "ok", err == nil, "outcome", outcome)
		switch _, refused := errors.AsType[report.RefusedError](err); {
		case refused:
			writeText(w, http.StatusConflict, outcome+"\n")
		case err != nil:
			writeUnavailable(w, err)
		default:
			s.tables.forget(who.Fleet)
			writeJSON(w, adminapi.Result{Message: outcome})
		}
	}
}

// readTarget reads an action's body, or answers the request. Requiring JSON
// keeps out HTML forms, even those of a browser that sends no Origin.
func readTarget(w http.ResponseWriter, r *http.Request) (target string, ok bool) {
	var request adminapi.ActionRequest
	media, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	switch body, err := io.ReadAll(io.LimitReader(r.Body, maxActionBytes+1)); {
	case media != "application/json":
		writeText(w, http.StatusUnsupportedMediaType, "Content-Type must be application/json.\n")
	case len(body) > maxActionBytes:
		writeText(w, http.StatusRequestEntityTooLarge, fmt.Sprintf("request body is larger than %d bytes (fixed limit)\n", maxActionBytes))
	case rawjson.EncodingFault(body) != "":
		writeText(w, http.StatusBadRequest, "The body is not JSON: "+rawjson.EncodingFault(body)+".\n")
	case err != nil || json.Unmarshal(body, &request) != nil:
		writeText(w, http.StatusBadRequest, "The body must be a JSON object such as {\"target\":\"\"}.\n")
	default:
		return request.Target, true
	}
	return "", false
}
