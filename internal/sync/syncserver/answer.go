package syncserver

import (
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

const noSuchChunk = "chunk not found for this owner"

// storeCode maps a store error to its response.
type storeCode struct {
	err     error
	code    syncwire.Code
	message string
}

func storeCodes(c *Config) []storeCode {
	return []storeCode{
		{syncstore.ErrUnknownOwner, syncwire.UnknownOwner, "this relay does not know the owner"},
		{syncstore.ErrUnauthorized, syncwire.Unauthorized, "the token is not valid for this owner"},
		{errInvitation, syncwire.Unauthorized, errInvitation.Error()},
		{syncstore.ErrOwnerClosed, syncwire.OwnerClosed, "the owner was closed"},
		{syncstore.ErrOwnerLimit, syncwire.OwnerLimit, fmt.Sprintf("the relay already has %d owners (MAX_OWNERS)", c.MaxOwners)},
		{errNoRegistration, syncwire.RegistrationRefused, errNoRegistration.Error()},
		{errTokenMissing, syncwire.RegistrationRefused, errTokenMissing.Error()},
		{errTokenWrong, syncwire.RegistrationRefused, errTokenWrong.Error()},
		{errTokenInvitation, syncwire.RegistrationRefused, errTokenInvitation.Error()},
		{syncstore.ErrQuota, syncwire.QuotaExceeded, fmt.Sprintf("the owner would store more than %d bytes (MAX_OWNER_BYTES)", c.MaxOwnerBytes)},
		{syncstore.ErrRelayFull, syncwire.RelayFull, fmt.Sprintf("the relay would store more than %d bytes (MAX_TOTAL_BYTES)", c.MaxTotalBytes)},
		{syncstore.ErrUnknownBlob, syncwire.UnknownBlob, noSuchChunk},
		{syncstore.ErrStaleCursor, syncwire.StaleCursor, "the cursor was not issued by this database"},
		{syncstore.ErrBusy, syncwire.Busy, fmt.Sprintf(
			"the database was locked for %v, or more than %d writes or %d bytes are waiting for it (fixed limit)",
			syncstore.DefaultBusyTimeout, syncstore.DefaultQueueCount, syncstore.DefaultQueueBytes)},
		{syncstore.ErrDiskFull, syncwire.Busy, "the relay's disk is full"},
		{syncstore.ErrStopped, syncwire.Busy, "this relay is stopping"},
	}
}

// Header fields. CORS is on every answer (S3), no-store on all but chunks (S6).
var (
	originField  = http1.Field{Name: "Access-Control-Allow-Origin", Value: "*"}
	exposeField  = http1.Field{Name: "Access-Control-Expose-Headers", Value: "ETag, Content-Length, Retry-After"}
	noStoreField = http1.Field{Name: "Cache-Control", Value: "no-store"}
	jsonField    = http1.Field{Name: "Content-Type", Value: "application/json; charset=utf-8"}

	emptyFields     = []http1.Field{originField, exposeField, noStoreField}
	jsonFields      = []http1.Field{originField, exposeField, noStoreField, jsonField}
	preflightFields = []http1.Field{
		originField, exposeField, noStoreField,
		{Name: "Access-Control-Allow-Methods", Value: "GET, HEAD, POST, PUT, OPTIONS"},
		{Name: "Access-Control-Allow-Headers", Value: "Authorization, Content-Type"},
		{Name: "Access-Control-Max-Age", Value: "86400"},
	}
	gzipPreflightFields = with(preflightFields, http1.Field{Name: "Access-Control-Allow-Headers", Value: "Content-Encoding"})
	unreadFields        = []http1.Field{originField, {Name: "Content-Type", Value: "text/plain; charset=utf-8"}}
	unreadBusyFields    = with(unreadFields, http1.Field{Name: "Retry-After", Value: "1"})
	unauthorizedFields  = with(jsonFields, http1.Field{Name: "WWW-Authenticate", Value: "Bearer"})
	disabledFields      = with(jsonFields, http1.Field{Name: "Retry-After", Value: "300"})
	busyFields          = with(jsonFields, http1.Field{Name: "Retry-After", Value: "1"})
	waitingFields       = with(jsonFields, http1.Field{Name: "Retry-After", Value: "5"})
)

// Refusals implements serve.Config.Refusals. It formats the errors that the
// connection sends itself, for this surface's paths and for requests whose path
// could not be read, so that a browser can see them too (S3, S4).
func (s *Surface) Refusals(path []byte) serve.Refusal {
	switch {
	case path == nil:
		return refuseUnread
	case s.Owns(path):
		return refuseOwn
	}
	return nil
}

// refuseOwn formats a refusal for one of this surface's paths. Timeouts and
// temporary conditions are reported as busy, so that the client retries.
func refuseOwn(status int, reason string) http1.Response {
	code := syncwire.BadRequest
	switch status {
	case 408, 429, 503:
		code = syncwire.Busy
		status = code.Status()
	}
	return http1.Response{Status: status, Fields: fieldsOf(code), Body: syncwire.AppendError(nil, code, reason)}
}

// refuseUnread formats a refusal for a request whose path is unknown.
func refuseUnread(status int, reason string) http1.Response {
	fields := unreadFields
	if status == 429 {
		fields = unreadBusyFields
	}
	return http1.Response{Status: status, Fields: fields, Body: append([]byte(reason), '\n')}
}

func with(fields []http1.Field, more http1.Field) []http1.Field {
	return append(fields[:len(fields):len(fields)], more)
}

func fieldsOf(c syncwire.Code) []http1.Field {
	switch c {
	case syncwire.Unauthorized:
		return unauthorizedFields
	case syncwire.WritesDisabled:
		return disabledFields
	case syncwire.Busy:
		return busyFields
	case syncwire.TooManyWaiting:
		return waitingFields
	}
	return jsonFields
}

// respond sends a JSON body, borrowed until return. The connection discards the
// rest of the request body, so that the client sees the response (S46).
func respond(x *serve.Exchange, body []byte) {
	x.Respond(&http1.Response{Status: 200, Fields: jsonFields, Body: body, KeepAlive: true})
}

// refuse answers with an error (S4).
func (s *Surface) refuse(x *serve.Exchange, c syncwire.Code, message string) {
	s.refusedWith(x, c, fieldsOf(c), message)
}

func (s *Surface) refusedWith(x *serve.Exchange, c syncwire.Code, fields []http1.Field, message string) {
	if !x.Alive() {
		return
	}
	s.count(c)
	x.Respond(&http1.Response{
		Status: c.Status(), Fields: fields, Body: syncwire.AppendError(nil, c, message), KeepAlive: true,
	})
}

// refuseFault answers with an error from a syncwire decoder.
func (s *Surface) refuseFault(x *serve.Exchange, fault error) {
	code := syncwire.BadRequest
	if e, ok := errors.AsType[*syncwire.Error](fault); ok {
		code = e.Code
	}
	s.refuse(x, code, fault.Error())
}

// fail answers with the code for a store or quota error. It logs unexpected
// errors, but never the request's content (S8).
func (s *Surface) fail(x *serve.Exchange, err error) {
	if over, ok := errors.AsType[*limit.QuotaError](err); ok {
		// Not 429, after which a device pauses for five minutes.
		s.refusedWith(x, syncwire.Busy, with(jsonFields, http1.Field{Name: "Retry-After", Value: over.RetryAfter()}), over.Error())
		return
	}
	for i := range s.storeCodes {
		if c := &s.storeCodes[i]; errors.Is(err, c.err) {
			s.refuse(x, c.code, c.message)
			return
		}
	}
	s.log.Error("sync store failed", "error", err)
	s.refuse(x, syncwire.Internal, "internal error")
}

// refuseBody refuses a faulty body. If it names an owner, the token is checked
// first, so that a stranger learns only whether the owner exists (S16).
func (s *Surface) refuseBody(x *serve.Exchange, auth syncstore.Auth, fault error) {
	if auth.Owner == "" {
		s.refuseFault(x, fault)
		return
	}
	s.job(x, func() func(*serve.Exchange) {
		if denied := s.store.Authorize(auth); denied != nil {
			return func(x *serve.Exchange) { s.fail(x, denied) }
		}
		return func(x *serve.Exchange) { s.refuseFault(x, fault) }
	})
}
