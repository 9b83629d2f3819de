package aepserver

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/aep/control"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/auth"
)

// waitRetryAfter is the pause of a worker whose wait is refused. Each try costs a new connection.
const waitRetryAfter = 5 * time.Second

// questionBody implements serve.Body for POST /questions.
type questionBody struct {
	s       *Surface
	grant   *auth.Grant
	fleet   *hub.Fleet
	account *share.Account
	text    []byte // charged to account
	endWait func() // nil unless the request waits
}

// postQuestion implements POST /questions (R5010). Loop only.
func (s *Surface) postQuestion(x *serve.Exchange, g *auth.Grant) {
	if x.Head.Header("Origin") != nil && x.Head.Header("Authorization") == nil { // so a page has needed no preflight
		respond(x, 403, textCORSFields, []byte("a page of another origin may only list kept questions; other callers send their token in Authorization\n"))
		return
	}
	if f := s.askingFleet(x, g); f != nil {
		x.ReadBody(&questionBody{s: s, grant: g, fleet: f, account: x.ChargeTo(f.Name)})
	}
}

// Data implements serve.Body.
func (b *questionBody) Data(x *serve.Exchange, p []byte) {
	switch {
	case len(b.text)+len(p) > keeper.MaxBodyBytes:
		respond(x, 400, textCORSFields, fmt.Appendf(nil, "a kept question has at most %d bytes (fixed limit)\n", keeper.MaxBodyBytes))
	case !x.TakeBudget(int64(len(p))):
		unavailable(x, x.Worker().BudgetReason())
	default:
		b.text = append(b.text, p...)
	}
}

// End implements serve.Body.
func (b *questionBody) End(x *serve.Exchange) {
	if err := b.s.cfg.Auth.Ended(b.grant, x.Now()); err != nil { // while the body arrived
		refuseToken(x, err, true)
		return
	}
	text, client := b.text, x.ClientAddr()
	ask := func(ctx context.Context) (keeper.Result, error) {
		defer b.account.Give(int64(len(text)))
		return b.s.keeper.Ask(ctx, b.grant, b.fleet, client, text)
	}
	if b.s.callKeeper(x, b.fleet, ask, b.answer) {
		b.text = nil
	}
}

// answer responds at once, or after the call's wait. Loop only.
func (b *questionBody) answer(x *serve.Exchange, result keeper.Result) {
	if result.Wait == 0 {
		respondWith(x, result)
		return
	}
	w := b.s.worker(x.Worker())
	b.endWait = b.s.keeper.Await(b.grant, result, func(refusal error) {
		w.OnLoop(func() {
			if refusal != nil {
				x.Respond(&http1.Response{Status: 429, Fields: retryFields(waitRetryAfter), Body: []byte(refusal.Error() + "\n")})
				return
			}
			if b.s.keeper.IsStopping() { // the loop may not know yet
				x.CloseAfterResponse()
			}
			respondWith(x, result)
		})
	})
}

func respondWith(x *serve.Exchange, result keeper.Result) {
	respond(x, 200, queryFields, result.JSON())
}

// Done implements serve.Body.
func (b *questionBody) Done() {
	b.account.Give(int64(len(b.text)))
	b.text = nil
	if b.endWait != nil { // the worker may have left
		b.endWait()
	}
}

// withdrawQuestion implements DELETE /questions (R5019). Loop only.
func (s *Surface) withdrawQuestion(x *serve.Exchange, g *auth.Grant) {
	f := s.askingFleet(x, g)
	if f == nil || refuseRepeated(x, "session", "key") {
		return
	}
	session, _ := http1.QueryValue(x.Head.RawQuery, "session")
	key, _ := http1.QueryValue(x.Head.RawQuery, "key")
	if session == "" || key == "" {
		respond(x, 400, textCORSFields, []byte("the query needs the parameters session and key\n"))
		return
	}
	session, key = strings.Clone(session), strings.Clone(key)
	s.callKeeper(x, f, func(ctx context.Context) (keeper.Result, error) { return s.keeper.Withdraw(ctx, g, f, session, key) }, respondWith)
}

// mayKeep reports whether the relay can keep questions. If not, it answers 400.
func (s *Surface) mayKeep(x *serve.Exchange) bool {
	switch {
	case !s.cfg.Auth.Enabled():
		respond(x, 400, textCORSFields, []byte("a relay without a token keeps no questions, since nobody could answer them; set AEP_TOKEN or SLUICE_ACCESS\n"))
	case !s.keeper.IsEnabled():
		respond(x, 400, textCORSFields, []byte("a relay without a history keeps no questions; set SLUICE_HISTORY\n"))
	default:
		return true
	}
	return false
}

// askingFleet returns nil if it has refused the request.
func (s *Surface) askingFleet(x *serve.Exchange, g *auth.Grant) *hub.Fleet {
	if !s.guarded(x) || !permitted(x, g, auth.Publish) || !s.mayKeep(x) {
		return nil
	}
	f, err := s.hub.Fleet(g.Fleet)
	if err != nil {
		unavailable(x, err.Error())
		return nil
	}
	return f
}

// callKeeper passes the result of call to answer, on the loop, and reports whether call runs.
func (s *Surface) callKeeper(x *serve.Exchange, f *hub.Fleet, call func(context.Context) (keeper.Result, error), answer func(*serve.Exchange, keeper.Result)) bool {
	if s.store.IsShut() {
		unavailable(x, "shutting down")
		return false
	}
	x.Keep()
	w := s.worker(x.Worker())
	isRunning := s.keeper.Go(f.Name, func(ctx context.Context) {
		result, err := call(ctx)
		w.OnLoop(func() {
			if err != nil {
				refuseQuestion(x, err)
			} else if x.Alive() {
				answer(x, result)
			}
		})
	})
	if !isRunning {
		respond(x, 429, retryFields(time.Second), []byte(keeper.TooManyCalls+"\n"))
	}
	return isRunning
}

func refuseQuestion(x *serve.Exchange, err error) {
	text := []byte(err.Error() + "\n")
	switch rate, isRate := errors.AsType[keeper.RateError](err); {
	case isRate:
		respond(x, 429, retryFields(rate.RetryAfter), text)
	case errors.Is(err, keeper.ErrForbidden):
		respond(x, 403, textCORSFields, text)
	case errors.Is(err, keeper.ErrInvalid), errors.Is(err, history.ErrNoRecords):
		respond(x, 400, textCORSFields, text)
	case errors.Is(err, keeper.ErrConflict), errors.Is(err, history.ErrBucketFull):
		respond(x, 409, textCORSFields, text)
	default:
		unavailable(x, err.Error())
	}
}

// findKept looks for the kept question that the command is for.
func (d *dispatch) findKept() {
	d.whole = d.ev
	d.wait()
	d.inKeeper(d.reject, func(ctx context.Context) (then func()) {
		found, why := d.k.s.keeper.Find(ctx, d.grant, d.whole)
		if why.Code != "" {
			return func() { d.reject(why) }
		}
		return func() { d.audit(found) }
	})
}

// applyToKept is the delivery of a command to a kept question.
func (d *dispatch) applyToKept() {
	f := d.k.s.hub.StoredFleet(d.target.Fleet)
	d.inKeeper(d.conclude, func(ctx context.Context) (then func()) {
		why := d.k.s.keeper.Command(ctx, d.grant, f, d.whole)
		return func() { d.conclude(why) }
	})
}

// inKeeper runs work off the loop, and then its result on the loop. Otherwise it calls refuse.
func (d *dispatch) inKeeper(refuse func(control.Refusal), work func(context.Context) (then func())) {
	w := d.k.w
	if !d.k.s.keeper.Go(d.k.fleet.Name, func(ctx context.Context) { w.OnLoop(work(ctx)) }) {
		w.OnLoop(func() { refuse(control.Refusal{Code: aep.CodeLimitExceeded, Detail: keeper.TooManyCalls}) })
	}
}
