package doctor

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// maxSkew is how far the clocks may be apart.
const maxSkew = 2 * time.Second

// foreignOrigin is one that no relay lists: the name cannot exist (RFC 6761).
const foreignOrigin = "https://sluice-doctor.invalid"

// checkHealth requests /healthz, as a load balancer does (R50).
func (d *doctor) checkHealth(ctx context.Context) finding {
	d.sent = time.Now()
	a, err := d.ask(ctx, http.MethodGet, "/healthz", d.Relay.Token, nil)
	d.got = time.Now()
	if err != nil {
		d.dead = "there is no answer to GET /healthz"
		return fail("GET /healthz: "+err.Error(), "the port accepts connections but does not answer: see the logs of the relay and the reverse proxy")
	}
	d.date = a.header
	var health struct {
		OK          bool   `json:"ok"`
		Sessions    *int64 `json:"sessions"`
		Subscribers int64  `json:"subscribers"`
		Connections int64  `json:"connections"`
		Uptime      int64  `json:"uptime_s"`
	}
	switch err := json.Unmarshal(a.body, &health); {
	case a.status != http.StatusOK:
		d.dead = whyDead(a)
		return fail("GET /healthz: "+a.summary(), adviceStatus(a))
	case err != nil || !health.OK:
		d.dead = whyDead(a)
		return fail("GET /healthz says "+quote(string(a.body))+`, not {"ok":true}`,
			"something else listens there, or a proxy answers by itself: check the URL")
	}
	d.healthy = true
	if health.Sessions == nil {
		return ok("the relay is healthy")
	}
	return ok("up for %v, %d sessions in the replay buffers, %d subscribers, %d WebSockets",
		time.Duration(health.Uptime)*time.Second, *health.Sessions, health.Subscribers, health.Connections)
}

// whyDead says why the checks that follow an unexpected response are skipped.
func whyDead(a *answer) string {
	if a.isRelayBusy() {
		return "the relay refuses requests for now"
	}
	return "the server does not answer like a relay"
}

const adviceStopped = "the relay stopped or restarted during the checks: see its log, and run doctor again once it is up"

// stopped reports whether the relay has gone since the health check, which
// explains a failure better than a proxy does (R1343). A timeout proves nothing.
func (d *doctor) stopped(ctx context.Context) bool {
	if d.stopping {
		return true
	}
	a, err := d.ask(ctx, http.MethodGet, "/healthz", d.Relay.Token, nil)
	if err != nil {
		return !errors.Is(err, errTimeout)
	}
	if a.isRelayBusy() {
		return strings.Contains(string(a.body), "shutting down")
	}
	return a.status == http.StatusBadGateway || a.status == http.StatusServiceUnavailable
}

const adviceUnready = "the relay is starting or shutting down, is overloaded, lacks signing keys, or cannot write a store: see its log, the disk of SLUICE_DATA and, in a cluster, NATS"

// checkReady asks for readiness on the relay's own port.
func (d *doctor) checkReady(ctx context.Context) finding {
	switch a, err := d.ask(ctx, http.MethodGet, "/readyz", d.Relay.Token, nil); {
	case err != nil:
		return fail("GET /readyz: "+err.Error(), "see the logs of the relay and the reverse proxy")
	case a.status == http.StatusServiceUnavailable:
		return fail("GET /readyz: "+a.summary(), adviceUnready)
	case a.status != http.StatusOK:
		return skip("/readyz is not served at this address: %s", a.summary())
	}
	return ok("the relay is ready")
}

// checkToken finds out who may use the relay (R40, R41).
func (d *doctor) checkToken(ctx context.Context) finding {
	const path = "/.well-known/aep"
	without, err := d.ask(ctx, http.MethodGet, path, "", nil)
	if err != nil {
		return fail("GET "+path+": "+err.Error(), "see the logs of the relay and the reverse proxy")
	}
	d.open = without.status == http.StatusOK
	if without.status != http.StatusOK && without.status != http.StatusUnauthorized {
		d.dead = whyDead(without)
		return fail("GET "+path+" without a token: "+without.summary(), adviceStatus(without))
	}
	if d.Relay.Token == "" {
		switch {
		case !d.open:
			d.dead = "the relay requires a token"
			return fail("the relay requires a token, and none was given", "set AEP_TOKEN or --token-file")
		case d.Relay.Local():
			return ok("no token required: anyone on this machine can read and publish; commands are off")
		}
		return warn("no token required at an address that is not loopback: anyone who reaches it can read and publish",
			"set AEP_TOKEN or AEP_TOKEN_FILE at the relay, or bind loopback")
	}
	with, err := d.ask(ctx, http.MethodGet, path, d.Relay.Token, nil)
	switch {
	case err != nil:
		return fail("GET "+path+" with the token: "+err.Error(), "see the logs of the relay and the reverse proxy")
	case with.status == http.StatusUnauthorized:
		d.dead = "the relay refuses the token"
		return fail(client.Join("the relay refuses the token", with.tokenRefusal()), "use the current token; SIGHUP makes the relay reload AEP_TOKEN_FILE. "+
			"A reverse proxy must pass Authorization on")
	case with.status != http.StatusOK:
		return fail("GET "+path+" with the token: "+with.summary(), adviceStatus(with))
	case d.open:
		return warn("a token was given, but none is required: anyone who reaches the relay can read and publish",
			"set AEP_TOKEN or AEP_TOKEN_FILE at the relay; if it is set, a reverse proxy adds it for everyone")
	}
	wrong, err := d.ask(ctx, http.MethodGet, path, "wrong-"+rand.Text(), nil)
	switch {
	case err != nil:
		return fail("GET "+path+" with a wrong token: "+err.Error(), "see the logs of the relay and the reverse proxy")
	case wrong.isRelayBusy():
		return fail("GET "+path+" with a wrong token: "+wrong.summary(), adviceStatus(wrong))
	case wrong.status != http.StatusUnauthorized:
		return fail("a wrong token is answered "+wrong.summary(), "a reverse proxy replaces the token or caches responses: turn that off")
	}
	if a, err := d.ask(ctx, http.MethodGet, "/connections", d.Relay.Token, nil); err == nil {
		d.noObserve = a.status == http.StatusForbidden && a.tokenRefusal() != ""
	}
	return ok("the token is accepted; a missing or wrong token is refused")
}

// checkDiscovery reads the discovery document (R55).
func (d *doctor) checkDiscovery(ctx context.Context) finding {
	a, err := d.ask(ctx, http.MethodGet, "/.well-known/aep", d.Relay.Token, nil)
	if err != nil {
		return fail("GET /.well-known/aep: "+err.Error(), "see the logs of the relay and the reverse proxy")
	}
	var document struct {
		AEP          []string          `json:"aep"`
		Role         string            `json:"role"`
		Endpoints    map[string]string `json:"endpoints"`
		Capabilities struct {
			Experimental struct {
				Boot string `json:"boot"`
			} `json:"experimental"`
			Replay struct {
				Buffer int64 `json:"buffer"`
			} `json:"replay"`
		} `json:"capabilities"`
	}
	switch err := json.Unmarshal(a.body, &document); {
	case a.status != http.StatusOK:
		return fail("GET /.well-known/aep: "+a.summary(), adviceStatus(a))
	case err != nil:
		return fail("GET /.well-known/aep is not a discovery document: "+quote(string(a.body)), "something else answers there: check the URL")
	case !slices.Contains(document.AEP, "0.1"):
		return fail(fmt.Sprintf("it speaks AEP %s, not 0.1", quote(fmt.Sprint(document.AEP))), "use a client for that version, or another relay")
	}
	d.boot = document.Capabilities.Experimental.Boot
	for name, path := range map[string]string{"events": "/events", "stream": "/stream", "socket": "/socket"} {
		if got := document.Endpoints[name]; got != path {
			return warn(fmt.Sprintf("its %s is at %s, not at %s", name, quote(got), path), "the sluice commands use "+path)
		}
	}
	return ok("AEP 0.1, role %s, %d events per session for replay, boot %s",
		quote(document.Role), document.Capabilities.Replay.Buffer, quote(d.boot))
}

// checkClock compares the Date of the health response with the local clock.
func (d *doctor) checkClock(context.Context) finding {
	date, err := http.ParseTime(d.date.Get("Date"))
	if err != nil {
		return skip("the responses have no Date header")
	}
	return skew(date, date.Add(time.Second), d.sent, d.got, "by the Date header")
}

// skew compares a remote time in [from, to] with a local time in [sent, got].
func skew(from, to, sent, got time.Time, by string) finding {
	least, most := from.Sub(got), to.Sub(sent)
	between := (least + most) / 2
	if least > maxSkew || most < -maxSkew {
		return warn(fmt.Sprintf("the clocks are %v apart, %s", between.Abs().Round(100*time.Millisecond), by),
			"run NTP on both machines: event times and the expiry of tokens and certificates depend on their clocks")
	}
	return ok("less than %v apart, %s", max(least.Abs(), most.Abs()).Round(100*time.Millisecond)+100*time.Millisecond, by)
}

// checkKeepAlive sends two requests, which should share a connection.
func (d *doctor) checkKeepAlive(ctx context.Context) finding {
	reused := false
	trace := &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { reused = c.Reused }}
	for range 3 { // the first may find no idle connection
		a, err := d.ask(httptrace.WithClientTrace(ctx, trace), http.MethodGet, "/healthz", d.Relay.Token, nil)
		if err != nil {
			return fail("GET /healthz: "+err.Error(), "see the logs of the relay and the reverse proxy")
		}
		if reused {
			return ok("connections are reused, %s", a.full.Proto)
		}
	}
	return warn("each request needs a new connection",
		"this slows publishers: let the reverse proxy keep connections open (keepalive_timeout above 0 with nginx); "+
			"if the relay is nearly full, it closes them itself: raise SLUICE_MAX_CONNS")
}

// checkOrigin finds out what web pages may do (R36, R38).
func (d *doctor) checkOrigin(ctx context.Context) finding {
	// Dashboards read the discovery document at /events before they ask for history.
	for _, path := range []string{"/stream", "/events"} {
		a, err := d.ask(ctx, http.MethodOptions, path, "", http.Header{
			"Origin": {foreignOrigin}, "Access-Control-Request-Method": {"GET"}, "Access-Control-Request-Headers": {"authorization"},
		})
		if err != nil {
			return fail("OPTIONS "+path+": "+err.Error(), "see the logs of the relay and the reverse proxy")
		}
		if a.status != http.StatusNoContent || a.header.Get("Access-Control-Allow-Origin") != "*" {
			return warn("OPTIONS "+path+": "+a.summary()+", not 204 with Access-Control-Allow-Origin: *",
				"web pages of other origins cannot subscribe: let the reverse proxy pass OPTIONS on, and the headers Access-Control-* back")
		}
	}
	a, err := d.ask(ctx, http.MethodGet, "/connections", d.Relay.Token, http.Header{"Origin": {foreignOrigin}})
	switch {
	case err != nil:
		return fail("GET /connections: "+err.Error(), "see the logs of the relay and the reverse proxy")
	case d.open && a.status == http.StatusOK:
		return warn("no token is required, and web pages of any origin are served",
			"any page open in a local browser can read and publish: set AEP_TOKEN, or list origins instead of AEP_ORIGINS=*")
	case d.open && a.status == http.StatusForbidden:
		return ok("web pages of other origins are refused")
	case a.status != http.StatusOK:
		return fail("GET /connections: "+a.summary(), adviceStatus(a))
	case a.header.Get("Access-Control-Allow-Origin") != "*":
		return warn("GET /connections lacks Access-Control-Allow-Origin: *",
			"web pages of other origins cannot subscribe: let the reverse proxy pass the headers Access-Control-* on")
	}
	return ok("web pages of all origins are served if they have the token")
}

// notes describes headers that reveal a reverse proxy of the relay.
func (d *doctor) notes(h http.Header) string {
	var signs []string
	for _, name := range []string{"Via", "Server", "X-Cache", "Cf-Ray"} {
		if value := h.Get(name); value != "" {
			signs = append(signs, name+": "+quote(value))
		}
	}
	if len(signs) == 0 {
		return ""
	}
	return " (behind a proxy: " + strings.Join(signs, ", ") + ")"
}
