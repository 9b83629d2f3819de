package doctor

import (
	"net/http"
	"slices"

	"github.com/sluice-relay/sluice/internal/client"
)

// room is the transport of the checks. Some of them keep a connection open while others run.
// Where connections are limited, room closes those and repeats the refused request, so that
// the checks do not fail because of each other (R4463). One goroutine uses it.
type room struct {
	base http.RoundTripper
	kept []*keptConnection // oldest first
}

// keptConnection is a stream or a socket that is open for later.
type keptConnection struct {
	stop    func()
	gaveWay bool // room has closed it
}

// keep registers a connection that room may close.
func (r *room) keep(stop func()) *keptConnection {
	k := &keptConnection{stop: stop}
	r.kept = append(r.kept, k)
	return k
}

// closed reports whether room has closed the connection. It is false for nil.
func (k *keptConnection) closed() bool { return k != nil && k.gaveWay }

// closeOne closes the oldest kept connection, and reports whether there was any.
func (r *room) closeOne() bool {
	if len(r.kept) == 0 {
		return false
	}
	k := r.kept[0]
	r.kept = slices.Delete(r.kept, 0, 1)
	k.gaveWay = true
	k.stop()
	return true
}

// RoundTrip implements http.RoundTripper. The first repeat closes only the idle connections.
func (r *room) RoundTrip(req *http.Request) (*http.Response, error) {
	for repeats := 0; ; repeats++ {
		resp, err := r.base.RoundTrip(req)
		if err != nil || !mayBeCrowded(resp) || (repeats > 0 && !r.closeOne()) {
			return resp, err
		}
		_ = resp.Body.Close()
		r.CloseIdleConnections()
		if err := client.Pause(req.Context(), client.CloseLag); err != nil {
			return nil, err
		}
		req = req.Clone(req.Context())
		if req.GetBody != nil {
			req.Body, _ = req.GetBody() // the bodies are in memory
		}
	}
}

// CloseIdleConnections serves the method of http.Client.
func (r *room) CloseIdleConnections() { (&http.Client{Transport: r.base}).CloseIdleConnections() }

func mayBeCrowded(resp *http.Response) bool {
	head := answer{status: resp.StatusCode, header: resp.Header}
	return client.MayBeCrowded(resp.StatusCode) && !head.isRelayBusy()
}
