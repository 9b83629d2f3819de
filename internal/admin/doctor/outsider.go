package doctor

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/syncwire"
)

// DefaultAEPWSPath is the default of AEPWS_PATH.
const DefaultAEPWSPath = "/aep"

// outsider returns a doctor for the same address that has no token.
func (d *doctor) outsider() *doctor {
	return &doctor{Options: Options{Relay: d.Relay.WithToken(""), Timeout: d.Timeout}, http: d.http}
}

// checkOutsiderAEP tries the AEP routes one by one, because a proxy may add the
// token to some of them. It does not try POST /events.
func (d *doctor) checkOutsiderAEP(ctx context.Context) finding {
	paths := []string{"/stream", "/socket", "/connections"}
	result := ok("closed to outsiders: %s", strings.Join(paths, ", "))
	var open []string
	missing := 0
	for _, path := range paths {
		switch err := d.outsider().tryRoute(ctx, path); {
		case err == nil:
			open = append(open, path)
		case statusOf(err) == http.StatusUnauthorized:
			d.wantsToken = true
		case statusOf(err) == http.StatusNotFound:
			missing++
		case statusOf(err) != http.StatusForbidden:
			result = notReached(path, err)
		}
	}
	switch d.noAEP = missing == len(paths); {
	case d.noAEP:
		return ok("not served at this address")
	case len(open) > 0:
		return d.exposed("use "+strings.Join(open, ", "), "set AEP_TOKEN or AEP_TOKEN_FILE at the relay")
	}
	return result
}

// tryRoute returns nil if an AEP route serves d. The error may be a *refused.
func (d *doctor) tryRoute(ctx context.Context, path string) error {
	var a *answer
	var err error
	switch path {
	case "/socket":
		conn, err := d.dial(ctx, path)
		if err == nil {
			_ = conn.CloseNow()
		}
		return err
	case "/stream":
		var s *stream
		if s, err = d.openStream(ctx, quietFilter(), nil); err == nil {
			s.stop()
			a = &s.answer
		}
	default:
		a, err = d.ask(ctx, http.MethodGet, path, d.Relay.Token, nil)
	}
	if err == nil && a.status != http.StatusOK {
		return &refused{a}
	}
	return err
}

// checkOutsiderAEPWS opens an aepws session without a token. The handshake
// alone proves nothing, since the token may follow it (B7).
func (d *doctor) checkOutsiderAEPWS(ctx context.Context) finding {
	path := cmp.Or(d.AEPWSPath, DefaultAEPWSPath)
	admitted, err := d.outsider().trySession(ctx, path)
	path = quote(path)
	switch status := statusOf(err); {
	case status == http.StatusUnauthorized, status == http.StatusNotFound:
		// The aep surface answers this way for every unknown path.
		return skip("no binding answers at %s (%d); if AEPWS_PATH is set, pass it as --aepws-path", path, status)
	case err != nil:
		return notReached(path, err)
	}
	d.otherSurface = true
	if !admitted {
		return ok("closed to outsiders: %s opens no session without a token", path)
	}
	return d.exposed("open a session at "+path+", publish and replay",
		"unset AEPWS_ALLOW_OPEN and set a token at the relay, or take aepws out of SLUICE_SURFACES")
}

// trySession reports whether an aepws session can be opened. The relay assigns
// its name, so it replaces no other, and it ends with the connection.
func (d *doctor) trySession(ctx context.Context, path string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	conn, err := d.dial(ctx, path, aepws.Subprotocol)
	if err != nil {
		return false, err
	}
	defer func() { _ = conn.CloseNow() }()
	if err := conn.Write(ctx, websocket.MessageText, []byte(`{"type":"session.opened","payload":{}}`)); err != nil {
		return false, reason(err)
	}
	_, text, err := conn.Read(ctx)
	if err != nil {
		return false, reason(err)
	}
	var reply struct {
		Type    string
		Payload struct{ Error struct{ Code string } }
	}
	_ = json.Unmarshal(text, &reply) // anything else is unexpected
	if reply.Type != "session.ready" && reply.Payload.Error.Code != "unauthorized" {
		return false, fmt.Errorf("unexpected reply %s", quote(string(text)))
	}
	return reply.Type == "session.ready", nil
}

// checkOutsiderSync asks with a new token, as a new device does, but names no
// owner: the sync relay answers 400 before it touches its store (S11).
func (d *doctor) checkOutsiderSync(ctx context.Context) finding {
	reached := finding{
		OK, "public by design: SYNC_REGISTRATION says whether anyone can store data under a new owner ID",
		"AEP_TOKEN does not cover it: if it is not needed, take sync out of SLUICE_SURFACES",
	}
	if d.shouldBeClosed() && d.registrationUnset(ctx) {
		reached = warn("without a token, anyone who reaches this address can register an owner and store data, up to MAX_TOTAL_BYTES",
			"set SYNC_REGISTRATION to nobody, token or anyone, or take sync out of SLUICE_SURFACES")
	}
	return d.checkPublic(ctx, "/v1/status", rand.Text()+rand.Text(), http.StatusBadRequest, reached)
}

// registrationUnset reports whether the sync relay is open only by default (R1342).
func (d *doctor) registrationUnset(ctx context.Context) bool {
	a, err := d.ask(ctx, http.MethodGet, "/health", "", nil)
	return err == nil && a.header.Get(syncwire.RegistrationHeader) == syncwire.RegistrationUnset
}

// checkOutsiderFirehose asks for the stream without an upgrade, so that it does
// not become a consumer (F2).
func (d *doctor) checkOutsiderFirehose(ctx context.Context) finding {
	return d.checkPublic(ctx, "/xrpc/com.atproto.sync.subscribeRepos", "", http.StatusUpgradeRequired, finding{
		OK, "public by design: anyone can read the stream; publishing needs FIREHOSE_PUBLISH_TOKEN",
		"AEP_TOKEN does not cover it: if it is not needed, take firehose out of SLUICE_SURFACES",
	})
}

// checkPublic returns reached if a surface that has no accounts answers a GET
// with the given status and an error in its JSON format.
func (d *doctor) checkPublic(ctx context.Context, path, token string, status int, reached finding) finding {
	a, err := d.ask(ctx, http.MethodGet, path, token, nil)
	if err != nil {
		return notReached(path, err)
	}
	var body struct{ Error string }
	if a.status != status || json.Unmarshal(a.body, &body) != nil || body.Error == "" {
		return notReached(path, &refused{a})
	}
	d.otherSurface = true
	if !d.shouldBeClosed() {
		reached.advice = ""
	}
	return reached
}

// shouldBeClosed reports whether outsiders should be refused, which holds
// unless the relay is local and has no token.
func (d *doctor) shouldBeClosed() bool {
	return d.wantsToken || d.Relay.Token != "" || !d.Relay.Local()
}

// exposed is the finding for something that an outsider can do.
func (d *doctor) exposed(action, advice string) finding {
	if !d.shouldBeClosed() {
		return ok("anyone on this machine can %s", action)
	}
	return warn("without a token, anyone who reaches this address can "+action,
		advice+"; check that no proxy adds the token for everyone")
}

// notReached is the finding for a request that did not get through. Only a
// definite refusal counts as closed.
func notReached(path string, err error) finding {
	switch status := statusOf(err); status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound:
		return ok("off, or closed to outsiders: %s answers %d", path, status)
	}
	return skip("cannot tell what outsiders reach: %s: %s", path, err)
}

// statusOf returns the status of a *refused, and 0 for any other error.
func statusOf(err error) int {
	if no, is := errors.AsType[*refused](err); is {
		return no.answer.status
	}
	return 0
}

// ifAEP skips a check of the AEP surface at a relay that serves only others.
func (d *doctor) ifAEP(check func(context.Context) finding) func(context.Context) finding {
	return func(ctx context.Context) finding {
		if d.noAEP && d.otherSurface {
			return skip("the aep surface is off")
		}
		return check(ctx)
	}
}
