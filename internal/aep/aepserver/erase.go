package aepserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/auth"
)

// maxErasing bounds the erasures under way, each of which has a goroutine.
const maxErasing = 64

var (
	errFleetErased  = errors.New("the token's fleet was erased")
	errUnknownFleet = errors.New("this node holds no fleet of that name, so nothing was erased. " +
		"Check the name with sluice fleets; to erase it anyway, pass --force (force=1)")
)

// eraseFleet implements DELETE /fleets (R3570). Loop only.
func (s *Surface) eraseFleet(x *serve.Exchange, g *auth.Grant) {
	if !s.guarded(x) || refuseRepeated(x, "fleet") {
		return
	}
	if reason := s.erasureRefusal(x.Head, g); reason != "" {
		forbid(x, -1, reason)
		return
	}
	name, _ := http1.QueryValue(x.Head.RawQuery, "fleet")
	if err := auth.CheckErasable(name); err != nil {
		respond(x, 400, textCORSFields, fmt.Appendf(nil, "the query parameter fleet: %v\n", err))
		return
	}
	if s.erasing.Add(1) > maxErasing {
		s.erasing.Add(-1)
		unavailable(x, fmt.Sprintf("%d fleets are being erased already (fixed limit)", maxErasing))
		return
	}
	force, _ := http1.QueryValue(x.Head.RawQuery, "force")
	isForced := force == "1"
	x.Keep()
	w := s.worker(x.Worker())
	log := s.cfg.Log.With("grant", g.Name, "fleet", name, "client", x.ClientAddr().String())
	go func() {
		defer s.erasing.Add(-1)
		body, err := s.erase(name, isForced)
		if err != nil {
			log.Warn("fleet erasure not confirmed", "error", err)
		} else {
			log.Info("fleet erased")
		}
		w.OnLoop(func() { answerErasure(x, body, err) })
	}()
}

// erasureRefusal returns why a request may not erase a fleet, or "" (R3571).
func (s *Surface) erasureRefusal(h *http1.Head, g *auth.Grant) string {
	_, tokenInURL := http1.QueryValue(h.RawQuery, "access_token")
	switch {
	case !s.cfg.Auth.Enabled() && h.Header("Origin") != nil:
		return "this relay has no token, so web pages cannot erase fleets"
	case s.cfg.Auth.Enabled() && tokenInURL:
		return "to erase a fleet, send the token in the Authorization header, not in the URL"
	case !g.IsPlain() || !g.Can(auth.Operate):
		return "erasing a fleet needs a plain token, such as AEP_TOKEN; a grant is not enough"
	}
	return ""
}

// erase waits for the history and this node's other files, and returns the response's body.
func (s *Surface) erase(name string, isForced bool) (body []byte, err error) {
	found, err := s.holdsFleet(name)
	if err != nil {
		return nil, err
	}
	// An erasure marker raises the history's format version for good, so a mistyped name must
	// not write one.
	isRepeat := !s.hub.ErasedAt(name).IsZero()
	if s.store.Durable() && !found && !isRepeat && !isForced {
		return nil, errUnknownFleet
	}
	members, err := s.store.Erase(name)
	if err == nil {
		err = s.keeper.Erase(name)
	}
	if err == nil && s.cfg.FinishErasures != nil {
		err = s.cfg.FinishErasures()
	}
	// Every node records exactly this time for the erasure. The operator may copy it into the
	// access file, to declare that the fleet's data up to that time belongs to a former owner.
	// The nodes then see that they have already applied that erasure, and so do not refuse to
	// serve the fleet (R3920).
	erased := s.hub.ErasedAt(name).UTC().Format(time.RFC3339Nano)
	grants, _ := json.Marshal(s.cfg.Auth.GrantNames(name, time.Now())) // strings cannot fail
	return fmt.Appendf(nil, `{"fleet":%q,"found":%t,"erased":%q,"grants":%s,%s}`, name, found, erased, grants, members), err
}

// holdsFleet reports whether this node knows the named fleet. It first blocks until this node
// has applied every event that any node has acknowledged.
func (s *Surface) holdsFleet(name string) (bool, error) {
	caughtUp := make(chan error, 1)
	s.store.CatchUp(func(err error) { caughtUp <- err })
	err := <-caughtUp
	_, isCounted := s.cfg.Auth.CountsOfFleet(name) // the hub lacks a fleet that uses only aep-0.1
	_, _, isKnown := s.hub.Trace(name)
	if found := isCounted || isKnown || s.isWithheld(name); found || err != nil {
		return found, err
	}
	return s.keeper.HoldsFleet(name, time.Now())
}

func answerErasure(x *serve.Exchange, body []byte, err error) {
	switch {
	case errors.Is(err, history.ErrOlderNode), errors.Is(err, history.ErrTooManyErasures), errors.Is(err, errUnknownFleet):
		respond(x, 409, textCORSFields, []byte(err.Error()+"\n"))
	case err != nil:
		unavailable(x, "the erasure may be incomplete, so repeat it: "+err.Error())
	default:
		respond(x, 200, queryFields, body)
	}
}
