package aepserver

import (
	"cmp"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
)

const (
	// maxUnstoredBytes is how many bytes of submitted but unstored events a socket may always
	// have. store.AheadBytes may allow more.
	maxUnstoredBytes = store.MinAheadBytes
	// throttleCheck is how often the backlog of a throttled socket is checked.
	throttleCheck = 100 * time.Millisecond
)

// onEvent handles the event that the worker has just scanned from msg: a command
// is routed, any other event is published.
//
// A message that must wait is handled again from the start. So every reason to wait, apart
// from a rate limit, is checked before the message is admitted, or it would count against the
// rate limits twice. A command in a cluster also waits later, for the other nodes, but then
// continues where it stopped.
func (k *socket) onEvent(msg []byte) {
	sc := &k.w.scanner
	ev, err := sc.Event()
	if err != nil {
		f := &aep.ErrorFrame{Code: aep.CodeInvalidEvent, Detail: err.Error()}
		f.Cause, f.HasCause = sc.StringMember("id") // so that the client can tell which event it was (R340)
		k.s.hub.CountRefusal()
		k.refuseEvent(senderOf(sc), f)
		return
	}
	isCommand := ev.Class() == aep.ClassCommand
	switch {
	case isCommand && k.ending:
		k.refuse(&aep.ErrorFrame{Code: aep.CodeUnavailable, Cause: ev.ID(), HasCause: true, Detail: "the relay is shutting down", Temporary: true})
		return
	case isCommand && k.unstoredBytes > 0, k.unstoredBytes >= maxUnstoredBytes && int(k.unstoredBytes) >= k.s.store.AheadBytes():
		// Wait until the socket's earlier events are stored. A command must wait because the
		// client would take its answer as an acknowledgement of those events (R803). An event
		// waits so that one socket cannot fill the journal's queue of unstored events alone.
		k.requestCommit()
		k.wait(forStored, msg)
		return
	case !isCommand && !k.s.store.Accepts(k.fleet):
		k.wait(forRoom, msg)
		k.whenStoreHasRoom(func() { k.wake(forRoom) })
		return
	}
	// The access checks need the session's owner. If the session's summary, which names the
	// owner, is only on disk, the session would look like a new one, which anybody may take. A
	// loop must not read the disk, so the message waits while the owner is loaded.
	if names := store.OwnersToLoad(k.fleet, ev); len(names) > 0 {
		k.wait(forAnswer, msg)
		k.s.store.LoadOwners(k.fleet, names, func(err error) { k.w.OnLoop(func() { k.wakeAfterLoading(err) }) })
		return
	}
	d := k.admit(ev)
	switch {
	case !isCommand:
		k.publish(ev, d)
	case d.Failed == hub.CheckAddressRate: // a command never waits for a rate: it could come too late
		k.deny(ev, d)
	default:
		k.onCommand(ev, msg, d)
	}
}

// admit charges ev to the client's address, the grant and the fleet, or to none of them.
func (k *socket) admit(ev *aep.Event) hub.Denial {
	client, now := k.peer.ClientAddr(), k.peer.Now()
	d := k.s.hub.AdmitOnSocket(k, k.grant, k.fleet, client, now, ev)
	if d.Failed == hub.CheckRights { // unlike a request, a forbidden message counts against its address
		return cmp.Or(k.s.hub.ChargeAddress(client, 1, now), d)
	}
	return d
}

// wakeAfterLoading resumes the postponed message once its session's owner is loaded. After an
// error it pauses first, because handling the message again repeats the load.
func (k *socket) wakeAfterLoading(err error) {
	if err != nil {
		k.after(throttleCheck, func() { k.wake(forAnswer) })
	} else {
		k.wake(forAnswer)
	}
}

// publish submits, holds or refuses an event, as its admission says.
func (k *socket) publish(ev *aep.Event, d hub.Denial) {
	switch {
	case d.IsRate():
		k.throttle(ev, d)
	case d.Failed != 0:
		k.deny(ev, d)
	default:
		hub.CountPublished(k.grant, ev)
		var holder string
		if k.fleet.HasOwners() {
			ev = k.fleet.Stamp(&k.w.scanner, k.grant, ev)
			holder = ev.Holder()
		}
		if ev.Class() == aep.ClassOrdinary {
			k.claim(ev.Session(), holder)
			if holder != "" && ev.IsUnowned() {
				k.claimant().WaivesOwner.Store(true)
			}
		}
		k.submit(ev)
	}
}

// deny drops an event and tells its sender why.
func (k *socket) deny(ev *aep.Event, d hub.Denial) {
	k.s.hub.CountDenial(d)
	k.refuseEvent(senderOfEvent(ev), &aep.ErrorFrame{Code: codeOf(d), Cause: ev.ID(), HasCause: true, Detail: d.Reason, Temporary: d.IsRate()})
}

// codeOf returns the code of the error frame that reports d.
func codeOf(d hub.Denial) string {
	if d.Failed == hub.CheckRights {
		return aep.CodeUnauthorized
	}
	return aep.CodeLimitExceeded
}

// throttle delays an event, and pauses the socket's input, until every rate limit admits the
// event (R649, R2400). Where reading cannot be paused, input piles up in memory that all
// fleets share. So a sender whose buffered input exceeds the maximum message size is
// disconnected.
//
// Refusing the event would lose it: many publishers never read error frames, and the next
// pong would acknowledge it. Waiting lets TCP slow the sender down instead.
func (k *socket) throttle(ev *aep.Event, d hub.Denial) {
	k.wait(forRate, nil)
	k.noteSlowed(d.Reason)
	if k.w.throttled == nil {
		k.w.throttled = map[*socket]throttled{}
	}
	// If the socket closes before the timer fires, the event's loss is logged from here.
	k.w.throttled[k] = throttled{ev, d}
	var retry func()
	retry = func() {
		if !k.storesEvents() {
			k.dropThrottled()
			return
		}
		// The session's owner may have left memory during the wait.
		if names := store.OwnersToLoad(k.fleet, ev); len(names) > 0 {
			k.s.store.LoadOwners(k.fleet, names, func(error) { k.w.OnLoop(func() { k.after(throttleCheck, retry) }) })
			return
		}
		delete(k.w.throttled, k)
		switch {
		case int64(k.peer.HeldBytes()) > max(k.s.cfg.MaxBodyBytes, leastLimitBytes):
			k.s.hub.CountDenial(d)
			k.abandon(ev, d.Reason)
		default:
			again := k.admit(ev)
			// If a rate still refuses the event, this calls throttle again, and the input
			// stays held.
			k.publish(ev, again)
			if !again.IsRate() {
				k.wake(forRate)
			}
		}
	}
	k.after(min(d.RetryAfter, throttleCheck), retry)
}

// throttled is an event that waits for a rate.
type throttled struct {
	event  *aep.Event
	denial hub.Denial
}

// dropThrottled discards the event that is waiting for a rate limit, if there is one, and
// counts and logs its loss. No pong has acknowledged it.
func (k *socket) dropThrottled() {
	held, ok := k.w.throttled[k]
	if !ok {
		return
	}
	delete(k.w.throttled, k)
	k.s.hub.CountDenial(held.denial)
	k.logRefusal(senderOfEvent(held.event), "the connection ended while events were waiting: "+held.denial.Reason)
}

// submit hands an admitted event to the store. Later events do not wait for it,
// unless they could overtake it.
func (k *socket) submit(ev *aep.Event) {
	sub := store.Submission{Worker: k.w.Worker, Fleet: k.fleet, From: k, Sender: k, Pipelined: true}
	sub.MayWait = k.s.store.MayWait(k.w.Worker, &k.acks, ev)
	k.unstoredBytes += unstoredSize(ev)
	k.chargeUnstored(ev, 1)
	if k.s.store.SubmitOne(sub, ev) == store.Blocked {
		k.wait(forStored, nil)
	}
}

// OnQueued implements store.Pipeline.
func (k *socket) OnQueued() { k.wake(forStored) }

// unstoredSize is what ev adds to socket.unstoredBytes.
func unstoredSize(ev *aep.Event) int32 { return int32(min(ev.SizeBytes(), maxUnstoredBytes)) }

// OnStored implements store.Submitter. If the journal was full, it submits the event again
// later. An event that is too large ever to be stored gets an error frame. After any other
// failure it closes the socket, so that no later pong can acknowledge the lost event.
func (k *socket) OnStored(ev *aep.Event, err error) {
	k.unstoredBytes -= unstoredSize(ev)
	k.chargeUnstored(ev, -1)
	if history.IsTooLargeAlone(err) {
		k.refuseTooLarge(ev, err)
		err = nil // the event is settled, so the socket goes on
	}
	if err != nil && !errors.Is(err, history.ErrFull) {
		k.deferred = nil
	}
	switch {
	case err == nil:
		k.sendDeferred(unstoredSize(ev))
		if k.unstoredBytes == 0 && k.waitsFor == forStored {
			k.s.store.NoteAcknowledged(k.w.Worker, &k.acks)
			k.wake(forStored)
		}
	case !k.peer.Receives():
	case errors.Is(err, history.ErrFull): // since onEvent looked
		k.wait(forRoom, nil)
		k.whenStoreHasRoom(func() {
			k.wait(forStored, nil) // OnStored ends or replaces this wait
			k.submit(ev)
		})
	case errors.Is(err, store.ErrInternal):
		k.peer.Abort()
	default:
		k.abandon(ev, err.Error())
	}
}

// refuseTooLarge refuses an event that is too large for the history ever to store. It sends an
// error frame and keeps the socket open, because after a close the sender would resend the
// event for ever (R3301). Any deferred pongs answer pings that came after this event, so
// unlike other refusals this one is sent before them.
func (k *socket) refuseTooLarge(ev *aep.Event, err error) {
	f := &aep.ErrorFrame{Code: aep.CodeLimitExceeded, Cause: ev.ID(), HasCause: true, Detail: err.Error()}
	k.s.hub.CountRefusal()
	k.logRefusal(senderOfEvent(ev), f.Detail)
	k.peer.Reply(entry.TextFrame(aep.AppendError(nil, f)))
}

// abandon logs that ev is dropped and closes the socket with 1013.
func (k *socket) abandon(ev *aep.Event, reason string) {
	k.logRefusal(senderOfEvent(ev), reason)
	if k.peer.Gone() { // its Close frame is out already
		return
	}
	k.s.noteDisconnect(k.peer, "websocket", reasonOverload)
	k.closeWith(1013, aep.ReasonBackpressure, serve.CloseTimeout, k.stopDelivery(aep.ReasonBackpressure, reason))
}
