package aepserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/push"
	"github.com/sluice-relay/sluice/internal/auth"
)

const maxDeviceBodyBytes = 8 << 10

var (
	errPushOff        = errors.New("notifications are turned off on this relay (" + push.EnvSwitch + ", or --no-push of sluice up)")
	errDeviceTooLarge = fmt.Errorf("the body is larger than %d bytes (fixed limit)", maxDeviceBodyBytes)
	errDeviceBody     = errors.New("the body must be a JSON object that describes a device, such as {\"endpoint\":\"https://...\"}")
)

// deviceAction runs off the loop. It returns the answer's value, or nil for none.
type deviceAction func(r *deviceRequest, sub push.Subscription) (any, error)

// deviceRequest implements serve.Body for the routes of devices (R2200 to R2202).
type deviceRequest struct {
	push   *push.Service
	grant  *auth.Grant
	origin string
	act    deviceAction
	w      *worker
	body   []byte
}

func registerDevice(r *deviceRequest, sub push.Subscription) (any, error) {
	return r.push.Register(r.grant, sub, r.origin)
}

func removeDevice(r *deviceRequest, sub push.Subscription) (any, error) {
	return nil, r.push.Remove(r.grant, sub.Endpoint)
}

func testDevice(r *deviceRequest, sub push.Subscription) (any, error) {
	return r.push.Test(r.grant, sub.Endpoint)
}

// serve is the handler of the action's route.
func (act deviceAction) serve(s *Surface, x *serve.Exchange, g *auth.Grant) {
	switch err := s.checkGuard(x.Head); {
	case err != nil:
		refuseDevice(x, 403, err)
	case !g.Can(auth.Observe):
		refuseDevice(x, 403, errors.New(hub.MissingRight(auth.Observe)))
	case s.push == nil:
		refuseDevice(x, 403, errPushOff)
	case x.Head.ContentLength > maxDeviceBodyBytes:
		refuseDevice(x, 413, errDeviceTooLarge)
	case s.push.Admit(g, x.Now()) != nil: // this also bounds the goroutines
		refuseDevice(x, 429, push.ErrTooSoon)
	default:
		x.ReadBody(&deviceRequest{push: s.push, grant: g, origin: string(x.Head.Header("Origin")), act: act, w: s.worker(x.Worker())})
	}
}

// Data implements serve.Body.
func (r *deviceRequest) Data(x *serve.Exchange, p []byte) {
	if len(r.body)+len(p) > maxDeviceBodyBytes {
		refuseDevice(x, 413, errDeviceTooLarge)
		return
	}
	r.body = append(r.body, p...)
}

// End implements serve.Body. A slow push service must not occupy the pool of jobs.
func (r *deviceRequest) End(x *serve.Exchange) {
	var sub push.Subscription
	if json.Unmarshal(r.body, &sub) != nil {
		refuseDevice(x, 400, errDeviceBody)
		return
	}
	x.Keep()
	go func() {
		answer, err := r.act(r, sub)
		r.w.OnLoop(func() { answerDevice(x, answer, err) })
	}()
}

// Done implements serve.Body.
func (*deviceRequest) Done() {}

func answerDevice(x *serve.Exchange, answer any, err error) {
	switch {
	case errors.Is(err, push.ErrForeign), errors.Is(err, push.ErrFull), errors.Is(err, auth.ErrRevoked):
		refuseDevice(x, 403, err)
	case errors.Is(err, push.ErrTooSoon):
		refuseDevice(x, 429, err)
	case errors.Is(err, push.ErrUnreachable):
		refuseDevice(x, 502, err)
	case err != nil:
		refuseDevice(x, 400, err)
	case answer == nil:
		respond(x, 204, nil, nil)
	default:
		body, _ := json.Marshal(answer) // package push returns nothing that fails
		respond(x, 200, jsonFields, body)
	}
}

func refuseDevice(x *serve.Exchange, status int, err error) {
	fields := jsonFields
	if status == 429 {
		fields = []http1.Field{jsonType, http1.RetryAfter(10 * time.Second)}
	}
	body, _ := json.Marshal(map[string]string{"error": err.Error()}) // strings never fail
	respond(x, status, fields, body)
}
