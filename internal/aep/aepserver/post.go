package aepserver

import (
	"bytes"
	"encoding/json"
	"errors"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/rawjson"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
)

// post runs the checks of POST /events that need only the head, so that a refused body is
// never stored in memory (R70, checks 2 to 4).
func (s *Surface) post(x *serve.Exchange, grant *auth.Grant) {
	if !grant.Can(auth.Publish) {
		s.hub.CountRefusal()
		s.logPost(x, grant, sender{}, hub.MissingRight(auth.Publish))
		forbid(x, -1, hub.MissingRight(auth.Publish))
		return
	}
	h := x.Head
	if h.HeaderCount("AEP-Version") != 1 || string(h.Header("AEP-Version")) != "0.1" {
		s.logPost(x, grant, sender{}, "AEP-Version must be 0.1")
		respond(x, 426, jsonCORSFields, aep.AppendVersions(nil))
		return
	}
	ndjson, ok := mediaType(h.Header("Content-Type"))
	if !ok {
		s.logPost(x, grant, sender{}, "Content-Type must be application/json or application/x-ndjson")
		respond(x, 415, jsonCORSFields, aep.AppendUnsupportedMediaType(nil))
		return
	}
	if h.ContentLength > s.cfg.MaxBodyBytes {
		s.tooLarge(x, grant, sender{})
		return
	}
	f, err := s.hub.Fleet(grant.Fleet)
	if err != nil {
		s.logPost(x, grant, sender{}, err.Error())
		unavailable(x, err.Error())
		return
	}
	declared := h.ContentLength
	if h.Header("Content-Encoding") != nil {
		declared = -1
	}
	x.ReadBody(&body{s: s, x: x, w: s.worker(x.Worker()), grant: grant, fleet: f, account: x.ChargeTo(f.Name), ndjson: ndjson, declared: declared})
}

// mediaType reports whether a Content-Type is one of the two accepted. It
// ignores parameters, surrounding space and case (R70 check 3).
func mediaType(v []byte) (ndjson, ok bool) {
	v, _, _ = bytes.Cut(v, []byte{';'})
	v = bytes.TrimSpace(v)
	switch {
	case bytes.EqualFold(v, []byte("application/json")):
		return false, true
	case bytes.EqualFold(v, []byte("application/x-ndjson")):
		return true, true
	}
	return false, false
}

// tooLarge answers 413 and closes; the client can still read it (R76).
func (s *Surface) tooLarge(x *serve.Exchange, grant *auth.Grant, from sender) {
	s.logPost(x, grant, from, aep.TooLargeReason(s.cfg.MaxBodyBytes))
	x.Respond(&http1.Response{Status: 413, Fields: jsonCORSFields, Body: aep.AppendTooLarge(nil, s.cfg.MaxBodyBytes)})
}

// logPost logs the refusal of a request. It is called before the answer.
func (s *Surface) logPost(x *serve.Exchange, grant *auth.Grant, from sender, reason string) {
	s.logRefusal(grant, from, "http", x.ClientAddr(), x.Now(), reason)
}

// body scans a request's body line by line as it arrives. It keeps the valid events, and the
// first failure of each check. Nothing is admitted until the last line has passed all checks
// (R71).
type body struct {
	s        *Surface
	x        *serve.Exchange
	w        *worker
	grant    *auth.Grant
	fleet    *hub.Fleet
	account  *share.Account
	ndjson   bool
	declared int64 // size after decoding, -1 if unknown

	size     int64
	line     []byte // an incomplete line
	taken    int64  // bytes reserved from account
	lines    int    // not blank
	events   []*aep.Event
	notUTF8  fault
	notJSON  fault
	notEvent fault
	command  fault
	from     sender // for the log, once events are dropped

	endCursor history.Cursor // set by the store
	lent      int64          // bytes charged to account until the store is done, even if the client leaves (R1832)
}

// fault is the first line that breaks one check.
type fault struct {
	set    bool
	line   int
	detail string
}

func (f *fault) note(line int, detail string) {
	if !f.set {
		*f = fault{true, line, detail}
	}
}

// Data implements serve.Body.
func (b *body) Data(x *serve.Exchange, p []byte) {
	b.size += int64(len(p))
	if b.size > b.s.cfg.MaxBodyBytes {
		b.s.tooLarge(x, b.grant, b.sender())
		return
	}
	if !b.ndjson {
		b.whole(x, p)
		return
	}
	for {
		i := bytes.IndexByte(p, '\n')
		if i < 0 {
			b.keep(x, p)
			return
		}
		line := p[:i]
		if len(b.line) > 0 {
			if !b.keep(x, line) {
				return
			}
			line = b.line
		}
		ok := b.scanLine(x, line)
		b.dropLine()
		if !ok {
			return
		}
		p = p[i+1:]
	}
}

// whole receives part of a single-event body. A body that arrives in one piece
// is not copied.
func (b *body) whole(x *serve.Exchange, p []byte) {
	if b.size == b.declared && len(b.line) == 0 {
		b.scan(x, p)
		return
	}
	b.keep(x, p)
}

// keep holds a piece of an incomplete line.
func (b *body) keep(x *serve.Exchange, p []byte) bool {
	if len(p) == 0 {
		return true
	}
	if !b.takeBudget(x, int64(len(p))) {
		return false
	}
	if b.line == nil && b.declared > 0 && !b.ndjson {
		b.line = make([]byte, 0, min(b.declared, 64<<10))
	}
	b.line = append(b.line, p...)
	return true
}

func (b *body) dropLine() {
	if n := int64(len(b.line)); n > 0 {
		b.giveBudget(n)
		b.line = b.line[:0]
	}
	if cap(b.line) > 64<<10 {
		b.line = nil
	}
}

// takeBudget reserves memory or answers 503 (R46).
func (b *body) takeBudget(x *serve.Exchange, n int64) bool {
	if !x.TakeBudget(n) {
		b.s.logPost(x, b.grant, b.sender(), b.w.BudgetReason())
		unavailable(x, b.w.BudgetReason())
		return false
	}
	b.taken += n
	return true
}

func (b *body) giveBudget(n int64) {
	b.account.Give(n)
	b.taken -= n
}

// scanLine checks one line of NDJSON. White space around it is ignored, blank
// lines are skipped (R74).
func (b *body) scanLine(x *serve.Exchange, line []byte) bool {
	if n := len(line); n > 0 && (line[0] <= ' ' || line[n-1] <= ' ') {
		line = bytes.Trim(line, " \t\r")
	}
	if len(line) == 0 {
		return true
	}
	return b.scan(x, line)
}

// scan checks that one event is valid. If a request has several errors, it is refused for the
// one that comes first in the contract's order of checks, whichever line that is on. So after
// an error, scan runs only the checks that take precedence over it (R70, checks 5 to 9).
func (b *body) scan(x *serve.Exchange, text []byte) bool {
	line := b.lines
	b.lines++
	if b.notJSON.set || (b.ndjson && b.lines > b.s.cfg.MaxBatchEvents) {
		if !utf8.Valid(text) {
			b.notUTF8.note(line, "body is not UTF-8")
		}
		return true
	}
	if err := b.w.scanner.Scan(text); err != nil {
		// Only the first line shows the encoding. Later ones may happen to be invalid UTF-8.
		if encoding := rawjson.ForeignEncoding(text); line == 0 && encoding != "" {
			b.notUTF8.note(line, "body is "+encoding+", not UTF-8")
		} else if !utf8.Valid(text) {
			b.notUTF8.note(line, "body is not UTF-8")
		}
		b.notJSON.note(line, b.syntaxDetail(text, err))
		b.dropEvents(b.sender())
		return true
	}
	if b.notEvent.set {
		return true
	}
	ev, err := b.w.scanner.Event()
	refused, isInvalid := errors.AsType[*aep.EnvelopeError](err) // errors.As would allocate for each event
	switch {
	case isInvalid:
		b.notEvent.note(line, refused.Error())
		b.dropEvents(senderOf(&b.w.scanner))
	case b.command.set:
	case ev.Class() == aep.ClassCommand:
		b.command.note(line, "commands must be sent over the WebSocket at /socket")
		b.dropEvents(senderOf(&b.w.scanner))
	default:
		ev = b.fleet.Stamp(&b.w.scanner, b.grant, ev) // here the work is spread over the body's reads
		if !b.takeBudget(x, int64(ev.SizeBytes())) {
			return false
		}
		b.events = append(b.events, ev)
	}
	return true
}

// syntaxDetail describes invalid JSON, with a hint if it looks like the first
// line of a pretty-printed value.
func (b *body) syntaxDetail(text []byte, err error) string {
	syntax, ok := errors.AsType[*aep.SyntaxError](err)
	if ok && b.ndjson && syntax.Offset == len(text) && bytes.ContainsAny(text[len(text)-1:], "{[,") {
		return err.Error() + ": NDJSON needs each event on one line; send one pretty-printed event as application/json"
	}
	return err.Error()
}

// dropEvents forgets the valid events: the request will be refused.
func (b *body) dropEvents(from sender) { b.events, b.from = nil, from }

// sender returns the sender of the refused event, or else of the first one.
func (b *body) sender() sender {
	if len(b.events) == 0 {
		return b.from
	}
	return senderOfEvent(b.events[0])
}

// End implements serve.Body.
func (b *body) End(x *serve.Exchange) {
	switch {
	case b.ndjson && len(b.line) > 0:
		if !b.scanLine(x, b.line) {
			return
		}
	case !b.ndjson && b.lines == 0:
		if !b.scan(x, b.line) {
			return
		}
	}
	names := store.OwnersToLoad(b.fleet, b.events...)
	if len(names) == 0 {
		b.admit(x)
		return
	}
	x.Keep()
	b.s.store.LoadOwners(b.fleet, names, func(err error) { b.w.OnLoop(func() { b.admitAfterLoading(err) }) })
}

func (b *body) admitAfterLoading(err error) {
	switch {
	case !b.x.Alive():
	case err != nil:
		unavailable(b.x, err.Error())
	default:
		b.admit(b.x)
	}
}

// admit refuses a whole body, or submits its events.
func (b *body) admit(x *serve.Exchange) {
	if err := b.s.cfg.Auth.Ended(b.grant, x.Now()); err != nil { // while the body arrived
		b.s.logPost(x, b.grant, b.sender(), err.Error())
		refuseToken(x, err, true)
		return
	}
	if b.s.store.Restoring() { // the owners of sessions are not known
		unavailable(x, store.RestoringReason)
		return
	}
	if b.refuseIfInvalid(x) {
		return
	}
	if b.refuseIfNotAdmitted(x) {
		return
	}
	switch {
	case b.s.store.IsShut():
		unavailable(x, "shutting down")
	case len(b.events) == 0:
		respond(x, 202, nil, nil)
	default:
		x.Keep()
		hub.CountPublished(b.grant, b.events...)
		b.fleet.StampAll(&b.w.scanner, b.grant, b.events)
		b.lent = b.taken
		b.taken = 0
		b.line = nil
		b.s.store.Submit(store.Submission{Worker: b.w.Worker, Fleet: b.fleet, Events: b.events, From: b, Sender: b.grant, EndCursor: &b.endCursor})
	}
}

// refuseIfInvalid refuses the request for its first failed check, if any.
func (b *body) refuseIfInvalid(x *serve.Exchange) (refused bool) {
	var f fault
	status, answer := 400, []byte(nil)
	switch most := b.s.cfg.MaxBatchEvents; {
	case b.notUTF8.set:
		f = b.notUTF8
		answer = aep.AppendInvalidJSON(nil, b.jsonLine(f), f.detail)
	case b.ndjson && b.lines > most:
		f.detail = aep.TooManyReason(most)
		status, answer = 413, aep.AppendTooMany(nil, most, b.lines)
	case b.notJSON.set:
		f = b.notJSON
		answer = aep.AppendInvalidJSON(nil, b.jsonLine(f), f.detail)
	case b.notEvent.set:
		f = b.notEvent
		answer = aep.AppendInvalidEvent(nil, f.line, f.detail)
	case b.command.set:
		f = b.command
		status, answer = 403, aep.AppendControlRefused(nil, f.line, f.detail)
	default:
		return false
	}
	b.s.hub.CountRefusal()
	b.s.logPost(x, b.grant, b.sender(), f.detail)
	respond(x, status, jsonCORSFields, answer)
	return true
}

// refuseIfNotAdmitted refuses the request unless all its events are admitted. It
// runs at the end, because a session may get an owner while the body arrives.
func (b *body) refuseIfNotAdmitted(x *serve.Exchange) (refused bool) {
	d := b.s.hub.Admit(b.grant, b.fleet, x.ClientAddr(), x.Now(), b.events...)
	if d.Failed == 0 {
		return false
	}
	b.s.hub.CountDenial(d)
	b.s.logPost(x, b.grant, senderOfEvent(b.events[d.Line]), d.Reason)
	if d.Failed == hub.CheckRights {
		forbid(x, d.Line, d.Reason)
	} else {
		respond(x, 429, retryFields(d.RetryAfter), []byte(d.Reason+"\n"))
	}
	return true
}

// jsonLine is the line named by invalid-json: for NDJSON only (R73).
func (b *body) jsonLine(f fault) int {
	if b.ndjson {
		return f.line
	}
	return -1
}

// OnStored implements store.Submitter: it answers the request (R78, R803, R807).
func (b *body) OnStored(ev *aep.Event, err error) {
	b.account.Give(b.lent)
	switch x := b.x; {
	case err == nil && b.s.store.IsShut() && !b.s.store.Durable():
		// Streams may have missed the events, and no later replay has them.
		unavailable(x, "shutting down")
	case err == nil:
		respond(x, 202, []http1.Field{{Name: cursorHeader, Value: b.endCursor.String()}}, nil)
	case errors.Is(err, store.ErrInternal):
		respond(x, 500, textCORSFields, []byte(err.Error()+"\n"))
	case x.Alive():
		b.s.logPost(x, b.grant, senderOfEvent(ev), err.Error())
		refuseUnstored(x, err)
	}
}

// refuseUnstored tells the client whether to repeat its request or to split it (R812).
func refuseUnstored(x *serve.Exchange, err error) {
	if !errors.Is(err, history.ErrTooLarge) {
		unavailable(x, err.Error())
		return
	}
	answer, _ := json.Marshal(map[string]string{"error": "payload-too-large", "detail": err.Error()}) // strings cannot fail
	respond(x, 413, jsonCORSFields, answer)
}

// Done implements serve.Body.
func (b *body) Done() {
	b.account.Give(b.taken)
	b.taken = 0
	b.line = nil
	b.events = nil
}
