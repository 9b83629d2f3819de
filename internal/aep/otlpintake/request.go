package otlpintake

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
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Limits bound one export.
type Limits struct {
	Bytes        int64  // of the inflated body; at most MaxBodyBytes
	BytesSetting string // that gives Bytes
	Records      int    // about agents
}

// Call is what the server knows of an OTLP request from its head.
type Call struct {
	Worker *store.Worker
	Grant  *auth.Grant // valid unless AuthErr is set
	// AuthErr is why the token is refused, and GuardErr why the origin is.
	AuthErr, GuardErr error
	Limits            Limits
	// LogRefusal is called by any goroutine.
	LogRefusal func(*Refusal)
}

// request is one OTLP request. It implements serve.Body.
type request struct {
	// Immutable after construction.
	Call
	intake *Intake
	format Format
	signal otlp.Signal
	client netip.Addr
	fleet  *hub.Fleet

	// Owned by the loop.
	x       *serve.Exchange
	size    int64
	account *share.Account // in the budget for bodies; nil for metrics
	taken   int64          // of account, until Done
	excess  int64          // of account, until the outcome is known
	timeout loop.Timer
	job     *Export // nil for metrics
}

// Serve answers an OTLP request. Loop only.
func (t *Intake) Serve(x *serve.Exchange, c Call) {
	format, known := FormatOf(x.Head)
	e := &request{Call: c, intake: t, x: x, format: format, client: x.ClientAddr()}
	e.signal, _ = otlp.SignalOf(string(x.Head.Path))
	if r := e.checkHead(x.Head, known); r != nil {
		e.refuse(r)
		return
	}
	if e.signal != otlp.Metrics {
		e.account = x.ChargeTo(e.fleet.Name)
		e.job = t.NewExport(Origin{
			Worker: e.Worker, Grant: e.Grant, Fleet: e.fleet, Client: e.client, Signal: e.signal, Encoding: format.Encoding,
			MaxEvents: e.Limits.Records, Answer: e.answer, Dropped: e.LogRefusal,
		})
	}
	x.RefuseWith(format.Refusal)
	x.ReadBody(e)
}

func (e *request) checkHead(h *http1.Head, knownType bool) *Refusal {
	switch {
	case errors.Is(e.AuthErr, auth.ErrBusy):
		return Unavailable(e.AuthErr.Error())
	case e.AuthErr != nil:
		return &Refusal{Status: 401, Reason: e.AuthErr.Error()}
	case string(h.Method) != "POST":
		return &Refusal{Status: 405, Reason: "OTLP exports are sent with POST"}
	case e.GuardErr != nil:
		return &Refusal{Status: 403, Reason: e.GuardErr.Error()}
	case !e.Grant.Can(auth.Publish):
		return &Refusal{Status: 403, Reason: hub.MissingRight(auth.Publish)}
	case !knownType:
		return &Refusal{Status: 415, Reason: "Content-Type must be application/x-protobuf or application/json"}
	case h.ContentLength > e.Limits.Bytes:
		return e.tooLarge()
	case e.signal == otlp.Metrics:
		return nil
	case e.intake.store.Restoring():
		return Unavailable(store.RestoringReason)
	}
	var err error
	if e.fleet, err = e.intake.hub.Fleet(e.Grant.Fleet); err != nil { // only the operator can make room, so a retry cannot help
		return &Refusal{Status: 403, Reason: err.Error()}
	}
	return nil
}

func (e *request) tooLarge() *Refusal {
	limit := e.Limits.BytesSetting
	if e.Limits.Bytes == MaxBodyBytes {
		limit = "fixed limit"
	}
	return &Refusal{Status: 413, Reason: fmt.Sprintf("the export is larger than %d bytes (%s); send smaller batches", e.Limits.Bytes, limit)}
}

// Data implements serve.Body. The bytes are already inflated.
func (e *request) Data(x *serve.Exchange, p []byte) {
	e.size += int64(len(p))
	switch {
	case e.size > e.Limits.Bytes:
		e.refuse(e.tooLarge())
	case e.signal == otlp.Metrics:
	case !x.TakeBudget(int64(len(p))):
		e.refuse(Unavailable(e.Worker.BudgetReason()))
	default:
		e.taken += int64(len(p))
		e.job.Add(p)
	}
}

// End implements serve.Body. Once the body is complete, the export is stored even if its
// client disconnects, which a tool does when it exits.
func (e *request) End(x *serve.Exchange) {
	switch err := e.intake.hub.Auth.Ended(e.Grant, x.Now()); {
	case err != nil: // while the body arrived
		e.refuse(&Refusal{Status: 401, Reason: err.Error()})
	case e.signal == otlp.Metrics:
		e.intake.noteUse(nil, e.Grant, e.Worker.Loop().Now(), e.signal, otlp.Result{})
		e.answer(nil, 0, "")
	default:
		counted := min(e.size, largeExportBytes)
		if r := e.job.Start(counted); r != nil {
			e.refuse(r)
			return
		}
		e.taken, e.excess = counted, e.size-counted
		e.Done() // the budget for exports has taken over, but for the excess
		x.Keep()
		e.timeout.Fire = e.onTimeout
		e.Worker.Loop().Schedule(&e.timeout, x.Now().Add(history.DefaultWait))
	}
}

// Done implements serve.Body.
func (e *request) Done() {
	if e.taken > 0 {
		e.account.Give(e.taken)
		e.taken = 0
	}
}

// onTimeout answers 503, but does not cancel the export. The client's retry then waits behind
// it, and its records are recognized as duplicates (R1226).
func (e *request) onTimeout() {
	e.refuse(Unavailable(fmt.Sprintf("the export was not stored within %s (fixed limit)", history.DefaultWait)))
}

// answer refuses the export, or answers 200, with a partial success if records were
// rejected.
func (e *request) answer(r *Refusal, rejected int, reason string) {
	e.Worker.Loop().Cancel(&e.timeout)
	if e.excess > 0 {
		e.account.Give(e.excess)
	}
	if r != nil {
		e.refuse(r)
		return
	}
	res := e.format.Response(200, otlp.AppendResponse(nil, e.signal, e.format.Encoding, rejected, reason))
	res.KeepAlive = true
	e.x.Respond(&res)
}

// refuse logs the refusal, answers and closes.
func (e *request) refuse(r *Refusal) {
	if e.AuthErr == nil && r.Status != 405 {
		e.LogRefusal(r)
	}
	res := e.format.RefusalFor(r)
	e.x.Respond(&res)
}
