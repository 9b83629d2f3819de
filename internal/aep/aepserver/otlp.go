package aepserver

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/otlp"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
)

func isExport(h *http1.Head) bool {
	_, ok := otlp.SignalOf(string(h.Path))
	return ok
}

// export is one OTLP request. It implements serve.Body.
type export struct {
	// Immutable after construction.
	s      *Surface
	w      *worker
	format otlpintake.Format
	signal otlp.Signal
	client netip.Addr
	grant  *auth.Grant // nil if the token is refused
	fleet  *hub.Fleet

	// Owned by the loop.
	x       *serve.Exchange
	size    int64
	account *share.Account // in the budget for bodies; nil for metrics
	taken   int64
	timeout loop.Timer
	job     *otlpintake.Export // nil for metrics
}

// serveExport runs the checks that need only the head. grant and err are the results
// of authenticate.
func (s *Surface) serveExport(x *serve.Exchange, grant *auth.Grant, err error) {
	format, known := otlpintake.FormatOf(x.Head)
	e := &export{s: s, w: s.worker(x.Worker()), x: x, format: format, client: x.ClientAddr()}
	e.signal, _ = otlp.SignalOf(string(x.Head.Path))
	if err == nil {
		e.grant = grant
	}
	if r := e.checkHead(x.Head, err, known); r != nil {
		e.refuse(r)
		return
	}
	if e.signal != otlp.Metrics {
		e.account = x.ChargeTo(e.fleet.Name)
		e.job = s.exports.NewExport(otlpintake.Origin{
			Worker: e.w.Worker, Grant: e.grant, Fleet: e.fleet, Client: e.client, Signal: e.signal, Encoding: format.Encoding,
			MaxEvents: s.cfg.MaxBatchEvents, Answer: e.answer, Dropped: e.logRefusal,
		})
	}
	x.RefuseWith(format.Refusal)
	x.ReadBody(e)
}

func (e *export) checkHead(h *http1.Head, authErr error, knownType bool) *otlpintake.Refusal {
	s := e.s
	switch guardErr := s.checkGuard(h); {
	case errors.Is(authErr, auth.ErrBusy):
		return otlpintake.Unavailable(authErr.Error())
	case authErr != nil:
		return &otlpintake.Refusal{Status: 401, Reason: authErr.Error()}
	case string(h.Method) != "POST":
		return &otlpintake.Refusal{Status: 405, Reason: "OTLP exports are sent with POST"}
	case guardErr != nil:
		return &otlpintake.Refusal{Status: 403, Reason: guardErr.Error()}
	case !e.grant.Can(auth.Publish):
		return &otlpintake.Refusal{Status: 403, Reason: hub.MissingRight(auth.Publish)}
	case !knownType:
		return &otlpintake.Refusal{Status: 415, Reason: "Content-Type must be application/x-protobuf or application/json"}
	case h.ContentLength > s.maxExportBytes():
		return s.exportTooLarge()
	case e.signal == otlp.Metrics:
		return nil
	case s.store.Restoring():
		return otlpintake.Unavailable(store.RestoringReason)
	}
	var err error
	if e.fleet, err = s.hub.Fleet(e.grant.Fleet); err != nil { // no fleet ever leaves, so a retry cannot help
		return &otlpintake.Refusal{Status: 403, Reason: err.Error()}
	}
	return nil
}

func (s *Surface) maxExportBytes() int64 { return min(s.cfg.MaxBodyBytes, otlpintake.MaxBodyBytes) }

func (s *Surface) exportTooLarge() *otlpintake.Refusal {
	limit := "AEP_MAX_BODY"
	if s.maxExportBytes() < s.cfg.MaxBodyBytes {
		limit = "fixed limit"
	}
	return &otlpintake.Refusal{Status: 413, Reason: fmt.Sprintf("the export is larger than %d bytes (%s); send smaller batches", s.maxExportBytes(), limit)}
}

// Data implements serve.Body. The bytes are already inflated.
func (e *export) Data(x *serve.Exchange, p []byte) {
	e.size += int64(len(p))
	switch {
	case e.size > e.s.maxExportBytes():
		e.refuse(e.s.exportTooLarge())
	case e.signal == otlp.Metrics:
	case !x.TakeBudget(int64(len(p))):
		e.refuse(otlpintake.Unavailable(e.w.BudgetReason()))
	default:
		e.taken += int64(len(p))
		e.job.Add(p)
	}
}

// End implements serve.Body. From here on the export is stored even if its client
// leaves, as a tool does when it exits.
func (e *export) End(x *serve.Exchange) {
	switch err := e.s.cfg.Auth.Ended(e.grant, x.Now()); {
	case err != nil: // while the body arrived
		e.refuse(&otlpintake.Refusal{Status: 401, Reason: err.Error()})
	case e.signal == otlp.Metrics:
		e.answer(nil, 0, "")
	default:
		if r := e.job.Start(e.size); r != nil {
			e.refuse(r)
			return
		}
		e.Done() // the budget for exports has taken over
		x.Keep()
		e.timeout.Fire = e.onTimeout
		e.w.Loop().Schedule(&e.timeout, x.Now().Add(history.DefaultWait))
	}
}

// Done implements serve.Body.
func (e *export) Done() {
	if e.taken > 0 {
		e.account.Give(e.taken)
		e.taken = 0
	}
}

// onTimeout answers, but leaves the export on its way, so that a retry waits behind it
// and finds its records (R1226).
func (e *export) onTimeout() {
	e.refuse(otlpintake.Unavailable(fmt.Sprintf("the export was not stored within %s (fixed limit)", history.DefaultWait)))
}

// answer refuses the export, or answers 200, with a partial success if records were
// rejected.
func (e *export) answer(r *otlpintake.Refusal, rejected int, reason string) {
	e.w.Loop().Cancel(&e.timeout)
	if r != nil {
		e.refuse(r)
		return
	}
	res := e.format.Response(200, otlp.AppendResponse(nil, e.signal, e.format.Encoding, rejected, reason))
	res.KeepAlive = true
	e.x.Respond(&res)
}

// refuse logs the refusal, answers and closes.
func (e *export) refuse(r *otlpintake.Refusal) {
	if e.grant != nil && r.Status != 405 {
		e.logRefusal(r)
	}
	res := e.format.RefusalFor(r)
	e.x.Respond(&res)
}

// logRefusal may be called by any goroutine.
func (e *export) logRefusal(r *otlpintake.Refusal) {
	var from sender
	if r.Event != nil {
		from = senderOfEvent(r.Event)
	}
	e.s.logRefusal(e.grant, from, "otlp", e.client, e.w.Loop().Now(), r.Reason)
}
