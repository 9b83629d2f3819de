package push

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

const maxBodyBytes = 8 << 10

var jsonType = http1.Field{Name: "Content-Type", Value: "application/json"}

var (
	errOff      = errors.New("notifications are turned off on this relay (" + EnvSwitch + ", or --no-push of sluice up)")
	errTooLarge = fmt.Errorf("the body is larger than %d bytes (fixed limit)", maxBodyBytes)
	errBody     = errors.New(`the body must be a JSON object that describes a device, such as {"endpoint":"https://..."}`)
)

// request implements serve.Body for the routes of devices (R2200 to R2202).
type request struct {
	s                 *Service
	grant             *auth.Grant
	origin            string
	isTest, isRemoval bool
	body              []byte
}

// Serve answers an authenticated request for a route of devices. guarded is the origin
// guard's refusal, or nil. s is nil if notifications are off. Loop only.
func (s *Service) Serve(x *serve.Exchange, g *auth.Grant, guarded error) {
	switch h := x.Head; {
	case guarded != nil:
		refuse(x, 403, guarded)
	case !g.Can(auth.Observe):
		refuse(x, 403, errors.New(hub.MissingRight(auth.Observe)))
	case s == nil:
		refuse(x, 403, errOff)
	case h.ContentLength > maxBodyBytes:
		refuse(x, 413, errTooLarge)
	case s.Admit(g, x.Now()) != nil: // this also bounds the goroutines
		refuse(x, 429, ErrTooSoon)
	default:
		x.ReadBody(&request{
			s: s, grant: g, origin: string(h.Header("Origin")),
			isTest: string(h.Path) == "/devices/test", isRemoval: string(h.Method) == "DELETE",
		})
	}
}

// deviceBody is the body of a request.
type deviceBody struct {
	Subscription
	UnlessGone bool `json:"unless_gone"`
}

// act runs off the loop. It returns the answer's value, or nil for none.
func (r *request) act(sub deviceBody) (any, error) {
	switch {
	case r.isTest:
		return r.s.Test(r.grant, sub.Endpoint)
	case r.isRemoval:
		return nil, r.s.Remove(r.grant, sub.Endpoint)
	case sub.UnlessGone && r.s.isGone(sub.Subscription):
		return Registered{Gone: true}, nil
	}
	return r.s.Register(r.grant, sub.Subscription, r.origin)
}

// Data implements serve.Body.
func (r *request) Data(x *serve.Exchange, p []byte) {
	if len(r.body)+len(p) > maxBodyBytes {
		refuse(x, 413, errTooLarge)
		return
	}
	r.body = append(r.body, p...)
}

// End implements serve.Body. A slow push service must not occupy the pool of jobs.
func (r *request) End(x *serve.Exchange) {
	var sub deviceBody
	if json.Unmarshal(r.body, &sub) != nil {
		refuse(x, 400, errBody)
		return
	}
	x.Keep()
	own := x.Worker().Loop()
	go func() {
		answer, err := r.act(sub)
		own.PostOrLater(func() { conclude(x, answer, err) })
	}()
}

// Done implements serve.Body.
func (*request) Done() {}

func conclude(x *serve.Exchange, answer any, err error) {
	switch {
	case errors.Is(err, ErrForeign), errors.Is(err, ErrFull), errors.Is(err, auth.ErrRevoked):
		refuse(x, 403, err)
	case errors.Is(err, ErrTooSoon):
		refuse(x, 429, err)
	case errors.Is(err, ErrUnreachable):
		refuse(x, 502, err)
	case err != nil:
		refuse(x, 400, err)
	case answer == nil:
		x.Respond(&http1.Response{Status: 204, KeepAlive: true})
	default:
		respond(x, 200, answer)
	}
}

func refuse(x *serve.Exchange, status int, err error) {
	respond(x, status, map[string]string{"error": err.Error()})
}

func respond(x *serve.Exchange, status int, value any) {
	fields := []http1.Field{jsonType}
	if status == 429 {
		fields = append(fields, http1.RetryAfter(testInterval))
	}
	body, _ := json.Marshal(value) // no value of this package fails
	x.Respond(&http1.Response{Status: status, Fields: fields, Body: body, KeepAlive: true})
}
