package aepserver

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/auth"
)

// asksToWatch reports whether a GET /sessions asks for a stream of rows.
func asksToWatch(h *http1.Head) bool {
	watch, _ := http1.QueryValue(h.RawQuery, "watch")
	return watch == "1"
}

// watchSessions implements GET /sessions?watch=1: a stream with a snapshot of the sessions'
// rows, and then their changes (R1120).
func (s *Surface) watchSessions(x *serve.Exchange, g *auth.Grant) {
	if !s.guarded(x) || refuseRepeated(x, "filter", "capture") {
		return
	}
	delay, _ := http1.QueryValue(x.Head.RawQuery, "delay")
	req := streamRequest{live: true, delay: s.delayOf(g, delay), rows: new(aep.RowFilter), ignored: ignoredParameters(x.Head)}
	for i, name := range aep.RowAttributes {
		req.rows.Set(i, http1.QueryValues(x.Head.RawQuery, name))
	}
	refusal := stateRefusal(req.rows)
	if refusal == "" {
		req.filter, req.ceiling, refusal = s.worker(x.Worker()).parseView(x.Head)
	}
	if refusal != "" {
		respond(x, 400, textCORSFields, []byte(refusal+"\n"))
		return
	}
	s.openStream(x, g, req)
}

// stateRefusal names a state in f that no session can have, or returns "".
func stateRefusal(f *aep.RowFilter) string {
	for _, state := range f[slices.Index(aep.RowAttributes[:], "state")] {
		if !slices.Contains(aep.RowStates, state) {
			return fmt.Sprintf("state %.64q is not one of %s", state, strings.Join(aep.RowStates, ", "))
		}
	}
	return ""
}

// beginWatch is begin for a stream of rows.
func (st *eventStream) beginWatch(req streamRequest, wire int) []byte {
	st.s.logDelayWarning(st.peer, st.grant, req.delay.Delay)
	st.s.newWatcher(st.peer, wire, &st.grant).Set(listing.Watch{Selector: req.watched, Delay: req.delay.Delay}, nil)
	st.peer.SetHeartbeat(st.pingInterval())
	return st.appendWarnings(st.openingBlock(req.start), req)
}

// onWatch handles a watch frame (R1120). A refused one leaves the earlier watch alone.
func (k *socket) onWatch(msg []byte) {
	req, err := aep.DecodeSubscribe(msg) // it has the same members
	if err != nil {
		return // unreachable: the message is an object
	}
	next, refusal := k.parseWatch(&req)
	if refusal != nil {
		refusal.IDRaw = req.IDRaw
		k.refuse(refusal)
		return
	}
	if k.s.outage().Refuses {
		k.sendAway()
		return
	}
	k.s.logDelayWarning(k.peer, k.grant, next.Delay)
	v := k.w.watchers[k.peer]
	if v == nil {
		v = k.s.newWatcher(k.peer, entry.WireSocket, &k.grant)
		k.peer.SetHeartbeat(k.pingInterval())
	}
	v.Set(next, nil)
}

func (k *socket) parseWatch(req *aep.Subscribe) (listing.Watch, *aep.ErrorFrame) {
	invalid := func(detail string) (listing.Watch, *aep.ErrorFrame) {
		return listing.Watch{}, &aep.ErrorFrame{Code: aep.CodeInvalidFilter, Detail: detail}
	}
	id, err := aep.ParseSubscriptionID(req.IDRaw)
	if err != nil {
		return invalid(err.Error())
	}
	if len(req.Filter) > maxFilterBytes {
		return listing.Watch{}, &aep.ErrorFrame{Code: aep.CodeLimitExceeded, Detail: fmt.Sprintf("filter is larger than %d bytes (fixed limit)", maxFilterBytes)}
	}
	filter, err := aep.ParseRowFilter(req.Filter)
	if err != nil {
		return invalid(err.Error())
	}
	if refusal := stateRefusal(&filter); refusal != "" {
		return invalid(refusal)
	}
	ceiling, err := aep.ParseCeiling(req.Capture)
	if err != nil {
		return invalid(err.Error())
	}
	selector := listing.NewRowSelector(k.grant, k.fleet, filter, new(aep.Filter), ceiling)
	growth := fanout.SelectorBytes(selector)
	if old := k.w.watchers[k.peer]; old.Watching() {
		growth -= fanout.SelectorBytes(old.Selector)
	}
	if refusal := k.refusalToKeep(growth); refusal != nil {
		return listing.Watch{}, refusal
	}
	return listing.Watch{Selector: selector, Delay: k.s.delayOf(k.grant, req.Delay).Delay, ID: id, IDRaw: req.IDRaw}, nil
}

// endWatch ends the socket's watch if it has that id, and reports whether it did.
// ack may be nil.
func (k *socket) endWatch(id string, ack []byte) bool {
	v := k.w.watchers[k.peer]
	if v == nil || !v.Has(id) {
		return false
	}
	v.Set(listing.Watch{}, ack)
	return true
}

// closeWatcher ends the watch of a closed connection, if it has one.
func (w *worker) closeWatcher(p *serve.Peer) {
	if v := w.watchers[p]; v != nil {
		v.Set(listing.Watch{}, nil)
		delete(w.watchers, p)
	}
}

// newWatcher registers a connection until closeWatcher.
func (s *Surface) newWatcher(p *serve.Peer, wire int, grant **auth.Grant) *listing.Watcher {
	v := s.watches.WatcherOf(p, wire, grant)
	s.worker(p.Worker()).watchers[p] = v
	return v
}
