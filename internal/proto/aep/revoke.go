package aep

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
)

// EndIfRevoked implements serve.RevocableHandler. Queued events are dropped;
// the closing frame says where to resume with another token.
func (k *socket) EndIfRevoked() {
	if k.s.cfg.Auth.Ended(k.grant, k.peer.Now()) == nil {
		return
	}
	k.s.cut(k.peer, "websocket", cutRevoked)
	refusal := text(aep.AppendError(nil, &aep.ErrorFrame{Code: aep.CodeUnauthorized, Detail: "the token was revoked"}))
	k.closeWith(1008, cutRevoked, serve.CloseTimeout, refusal, k.stopDelivery(cutRevoked, ""))
}

// EndIfRevoked implements serve.RevocableHandler. Queued events are dropped.
func (st *eventStream) EndIfRevoked() {
	if st.s.cfg.Auth.Ended(st.grant, st.peer.Now()) == nil {
		return
	}
	st.s.cut(st.peer, "sse", cutRevoked)
	st.peer.Member().StopLive()
	st.peer.DropUnsent()
	st.peer.Send(st.comment(cutRevoked))
	st.peer.EndStream()
}
