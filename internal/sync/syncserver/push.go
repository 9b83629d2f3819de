package syncserver

import (
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

// push is the body of POST /v1/events (S18 to S25). It is parsed as it arrives,
// and its envelopes are buffered until it is complete. It implements serve.Body
// and syncwire.Sink. Owned by the loop.
type push struct {
	bodyState
	auth     syncstore.Auth
	decoder  *syncwire.PushDecoder
	oversize bool // Content-Length is over the limit: parse only to find the owner

	records recordBuffer
	count   int   // envelopes
	stored  int64 // bytes of their stored forms

	phase pushPhase
	fault error // a *syncwire.Error to report once the owner is checked
}

// pushPhase is how far a push has got. It only moves forward and may skip
// phases: a body that arrives in one read needs no early owner check.
type pushPhase uint8

const (
	pushReading  pushPhase = iota // the owner has not been checked
	pushChecking                  // Store.Admit is running in a job
	pushAdmitted                  // the owner may push; the body is still arriving
	pushComplete                  // the body is valid; a spool write may be pending
	pushStoring                   // the store is reading the records
	pushDone                      // answered or disconnected
)

// push handles the request head of POST /v1/events.
func (s *Surface) push(rq *request) {
	if err := s.pushes.Take(rq.x.ClientAddr(), rq.x.Now()); err != nil {
		s.fail(rq.x, err)
		return
	}
	b := &push{oversize: rq.head.ContentLength > s.cfg.MaxPushBytes()}
	b.begin(s, rq.x)
	b.auth = rq.auth
	b.auth.Registrar = s.registrar(rq)
	b.records.init(&b.bodyState, b.onWritten)
	b.decoder = b.w.decoder()
	b.decoder.Reset(syncwire.Limits{MaxEvents: s.cfg.MaxEventsPerPush, MaxEventBytes: s.cfg.MaxEventBytes}, b)
	rq.x.ReadBody(b)
}

// spareDecoders bounds the decoders that a loop keeps.
const spareDecoders = 8

func (w *worker) decoder() *syncwire.PushDecoder {
	n := len(w.decoders)
	if n == 0 {
		return new(syncwire.PushDecoder)
	}
	d := w.decoders[n-1]
	w.decoders = w.decoders[:n-1]
	return d
}

// busyError names the limit that leaves no room for a push at the moment.
type busyError string

func (e busyError) Error() string { return string(e) }

// Owner implements syncwire.Sink.
func (b *push) Owner(id string) error {
	b.auth.Owner = id
	return nil
}

// Envelope implements syncwire.Sink.
func (b *push) Envelope(e *syncwire.Envelope) error {
	if b.oversize {
		return nil
	}
	b.count++
	b.stored += int64(len(e.Stored))
	return b.records.add(e)
}

// Data implements serve.Body.
func (b *push) Data(x *serve.Exchange, p []byte) {
	if b.fault != nil {
		return
	}
	b.got += int64(len(p))
	err := b.decoder.Feed(p)
	switch {
	case err != nil:
		b.refuse(err)
	case b.oversize && (b.auth.Owner != "" || b.got > memoryBytes), b.got > b.s.cfg.MaxPushBytes():
		b.refuse(&syncwire.Error{Code: syncwire.BodyTooLarge, Index: -1, Reason: fmt.Sprintf(
			"request body is larger than %d bytes (MAX_EVENTS_PER_PUSH times MAX_EVENT_BYTES, plus 64 KiB)", b.s.cfg.MaxPushBytes())})
	case b.auth.Owner != "" && b.phase == pushReading:
		// If the body ends in this read, storing it checks the owner instead.
		x.Worker().AfterInput(b.checkOwner)
	}
}

// End implements serve.Body.
func (b *push) End(x *serve.Exchange) {
	if b.fault != nil {
		return // onAdmit reports the fault
	}
	if err := b.decoder.End(); err != nil {
		b.refuse(err)
		return
	}
	if !b.s.cfg.WritesDisabled {
		b.phase = max(b.phase, pushComplete)
	}
	b.submit()
}

// refuse rejects a faulty push, after checking its owner (S16).
func (b *push) refuse(fault error) {
	var busy busyError
	switch {
	case errors.As(fault, &busy):
		b.records.drop()
		b.s.refuse(b.x, syncwire.Busy, string(busy))
	case b.auth.Owner == "" || b.phase == pushAdmitted:
		b.records.drop()
		b.s.refuseFault(b.x, fault)
	default:
		b.fault = fault
		b.records.drop()
		b.checkOwner()
	}
}

// checkOwner starts the early owner check, at most once, so that an
// unauthorized or faulty push is answered before its whole body is read.
func (b *push) checkOwner() {
	if b.phase != pushReading {
		return
	}
	b.phase = pushChecking
	s, auth := b.s, b.auth
	s.job(b.x, func() func(*serve.Exchange) {
		err := s.store.Admit(auth)
		return func(*serve.Exchange) { b.onAdmit(err) }
	})
}

func (b *push) onAdmit(err error) {
	if err == nil && b.fault == nil && !b.s.cfg.WritesDisabled {
		b.phase = max(b.phase, pushAdmitted)
		return
	}
	if b.phase < pushStoring {
		b.records.drop() // the rest of the body may arrive slowly
	}
	switch {
	case err != nil:
		b.s.fail(b.x, err)
	case b.s.cfg.WritesDisabled:
		b.s.refuseDisabled(b.x)
	default:
		b.s.refuseFault(b.x, b.fault)
	}
}

// submit hands a complete push to the store once no spool write is pending.
func (b *push) submit() {
	switch {
	case b.s.cfg.WritesDisabled:
		b.checkOwner() // an authentication error takes precedence
		return
	case b.phase != pushComplete || b.records.writing:
		return
	}
	b.phase = pushStoring
	l := b.w.Loop()
	b.s.store.PushAsync(syncstore.Push{
		Auth: b.auth, Events: b.records.events(), Count: b.count, Bytes: b.stored,
	}, func(r syncstore.PushResult, err error) { l.PostOrLater(func() { b.onStored(r, err) }) })
}

func (b *push) onStored(r syncstore.PushResult, err error) {
	if b.phase == pushDone {
		b.records.drop()
		return
	}
	b.phase = pushDone
	if err != nil {
		b.s.fail(b.x, err)
		return
	}
	respond(b.x, syncwire.AppendPushed(nil, r.Accepted, r.Duplicate))
}

// onWritten is called after a write to the spool file.
func (b *push) onWritten(err error) {
	switch {
	case b.phase == pushDone:
	case err != nil:
		b.s.log.Error("sync spool failed", "error", err)
		b.records.drop()
		b.s.refuse(b.x, syncwire.Busy, "the relay cannot write the body to its data directory")
	default:
		b.submit()
	}
}

// Done implements serve.Body.
func (b *push) Done() {
	if len(b.w.decoders) < spareDecoders {
		b.decoder.Reset(syncwire.Limits{}, nil)
		b.w.decoders = append(b.w.decoders, b.decoder)
	}
	b.decoder = nil
	if b.phase != pushStoring { // otherwise onStored drops the records
		b.records.drop()
	}
	b.phase = pushDone
}

func (s *Surface) refuseDisabled(x *serve.Exchange) {
	s.refuse(x, syncwire.WritesDisabled, "the relay is read-only (WRITES_DISABLED)")
}
