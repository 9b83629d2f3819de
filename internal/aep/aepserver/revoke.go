package aepserver

import (
	"bytes"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// EndIfRevoked implements serve.RevocableHandler, also for expiry (R650). Queued
// events are dropped; the closing frame says where to resume with another token.
func (k *socket) EndIfRevoked() {
	why, err := k.s.accessEnded(k.grant, k.fleet, k.peer.Now())
	if err == nil {
		if k.s.isWithheld(k.grant.Fleet) {
			k.closeWith(1013, reasonReset, serve.CloseTimeout, k.stopDelivery(reasonReset, auth.ErrWithheld.Error()))
		}
		return
	}
	k.s.noteDisconnect(k.peer, "websocket", why)
	refusal := entry.TextFrame(aep.AppendError(nil, &aep.ErrorFrame{Code: aep.CodeUnauthorized, Detail: err.Error()}))
	k.closeWith(1008, why, serve.CloseTimeout, refusal, k.stopDelivery(why, ""))
}

// EndIfRevoked implements serve.RevocableHandler, also for expiry (R650). Queued
// events are dropped.
func (st *eventStream) EndIfRevoked() {
	why, err := st.s.accessEnded(st.grant, st.fleet, st.peer.Now())
	if err == nil {
		if st.s.isWithheld(st.grant.Fleet) {
			st.endWith(reasonReset)
		}
		return
	}
	st.s.noteDisconnect(st.peer, "sse", why)
	st.endWith(why)
}

// accessEnded returns why a connection must end, or a nil error if it may go on. The erasure
// of its fleet is reported as a revoked token, because all clients understand that reason
// (R3573).
func (s *Surface) accessEnded(g *auth.Grant, f *hub.Fleet, now time.Time) (why string, err error) {
	if f.Erased() {
		return reasonRevoked, errFleetErased
	}
	if err := s.cfg.Auth.Ended(g, now); err != nil {
		return tokenFault(err), err
	}
	return "", nil
}

// isWithheld reports whether the node refuses to serve a fleet because it still has data of an
// erased fleet with the same name. The fleet's connections are then closed with the reason
// "history-reset", after which all clients reconnect (R3923).
func (s *Surface) isWithheld(fleet string) bool {
	return errors.Is(s.cfg.Auth.Withheld(fleet), auth.ErrWithheld)
}

// endWith drops queued events and ends the stream with a comment.
func (st *eventStream) endWith(why string) {
	st.peer.NoteEnd(why)
	st.peer.Member().StopLive()
	st.peer.DropUnsent()
	st.peer.Send(st.lastBlock(why))
	st.peer.EndStream()
}

// onRefresh replaces the socket's token (R651). Input waits for the check, which
// keeps messages in order and allows one check at a time.
func (k *socket) onRefresh() {
	raw, _ := k.w.scanner.RawMember("id")
	idRaw := bytes.Clone(raw)
	token, _ := k.w.scanner.StringMember("token")
	k.wait(forAnswer, nil)
	k.s.cfg.Auth.Verify(k.peer.ClientAddr(), token, func(next *auth.Grant, err error) {
		k.w.Loop().PostOrLater(func() {
			if k.peer.Gone() {
				return
			}
			if code, detail := k.renew(next, err); code != "" {
				k.refuse(&aep.ErrorFrame{Code: code, IDRaw: idRaw, Detail: detail, Temporary: code == aep.CodeLimitExceeded})
			} else {
				k.peer.Reply(entry.TextFrame(aep.AppendRefreshed(nil, idRaw, next.Expires)))
			}
			k.wake(forAnswer)
		})
	})
}

// renew switches the socket to next, the grant of a refreshed token, or returns why it refuses.
// err is the error from checking that token. The socket keeps its subscriptions and the
// sessions whose commands it receives, so the new grant must allow the same as the old one.
func (k *socket) renew(next *auth.Grant, err error) (code, detail string) {
	if err == nil {
		err = k.s.cfg.Auth.Ended(next, k.peer.Now()) // a reload may have come in between
	}
	switch {
	case errors.Is(err, auth.ErrBusy):
		return aep.CodeLimitExceeded, err.Error()
	case err != nil:
		return aep.CodeUnauthorized, err.Error()
	case !k.grant.SameView(next) || k.grant.May&^auth.Operate != next.May&^auth.Operate:
		return aep.CodeUnauthorized, "the new token differs in fleet, rights, filter or capture level; open a new connection with it"
	case k.fleet.HasOwners() && k.grant.Person() != next.Person():
		return aep.CodeUnauthorized, "the new token is another person's; open a new connection with it"
	case next.MinDelay > k.grant.MinDelay: // running subscriptions keep their delay
		return aep.CodeUnauthorized, "the new token has a longer min_delay; open a new connection with it"
	}
	if err := k.grant.Renew(next); err != nil {
		return aep.CodeLimitExceeded, err.Error()
	}
	k.grant = next
	k.passClaims()
	return "", ""
}
