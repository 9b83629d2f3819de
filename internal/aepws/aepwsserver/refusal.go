package aepwsserver

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/rawjson"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
	"github.com/sluice-relay/sluice/internal/auth"
)

// In each refusalInterval the surface logs at most refusalLines refusals, and at
// most one refused event per connection.
const (
	refusalInterval = 10 * time.Second
	refusalLines    = 20
)

// LimitSetting names the message limit in close 1009 (B14).
func (k *socket) LimitSetting() string { return "AEPWS_MAX_MESSAGE_BYTES" }

// scanFaultText tells a client why its message could not be parsed (B15).
func scanFaultText(msg []byte, err error) string {
	if f, ok := errors.AsType[*aepws.MessageFault](err); ok && f.Reason == aepws.TooDeep {
		return fmt.Sprintf("message is %v: more than %d levels (fixed limit)", err, aepws.MaxDepth)
	}
	return "message is not one JSON object: " + cmp.Or(rawjson.EncodingFault(msg), err.Error())
}

// storeFaultText tells a publisher why its event was not stored. The error's own
// text may contain paths, so it goes to the operator's log only.
func (s *Surface) storeFaultText(p *publication) string {
	switch {
	case s.sealed.Load():
		return "the relay is shutting down"
	case p.overflowed:
		return fmt.Sprintf("more than %d bytes of events are waiting for the log's queue (fixed limit)", s.busyLimit())
	case errors.Is(p.err, aepwsstore.ErrBusy):
		return fmt.Sprintf("another process has locked the log for more than %v (fixed limit)", aepwsstore.DefaultBusyTimeout)
	case errors.Is(p.err, aepwsstore.ErrDiskFull):
		return "the event could not be stored: the relay's disk is full"
	}
	return "the event could not be stored, try again"
}

// noteRejected counts and logs the rejection of the current message.
func (k *socket) noteRejected(reason string) {
	now, e := k.l.now(), &k.l.envelope
	k.s.counts.rejected.Add(1)
	k.conn.NoteRefusal("aepws event", reason)
	if k.grant != nil && !e.Kind.Control() {
		k.grant.Count(auth.Refused, 1)
	}
	if now < k.nextLogAt {
		return
	}
	id := fmt.Sprintf("%.128s", e.ID) // an invalid id may have any length
	if k.warn("aepws event refused", "source", string(e.Source), "type", string(e.Type), "id", id, "reason", reason) {
		k.nextLogAt = now + refusalInterval
	}
}

// logRefusedSession logs why the relay ends the connection.
func (k *socket) logRefusedSession(reason string) {
	k.conn.NoteRefusal("aepws session", reason)
	k.warn("aepws session refused", "reason", reason)
}

// logReusedID logs the connection's first event that reuses an id for other
// content (B56).
func (k *socket) logReusedID(e *aepwsstore.Event) {
	k.reuseLogged = k.reuseLogged || k.warn("aepws event id reused", "source", e.Source, "id", e.ID)
}

// loggedNames remembers which names the log has shown. At maxLoggedNames it
// starts again. Any goroutine.
type loggedNames struct {
	mu    sync.Mutex
	names map[string]bool // guarded by mu
}

const maxLoggedNames = 256

func (l *loggedNames) has(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.names[name]
}

func (l *loggedNames) add(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.names == nil || len(l.names) == maxLoggedNames {
		l.names = map[string]bool{}
	}
	l.names[name] = true
}

// logIgnored logs each extra member of a subscription the first time that any
// client sends it (B47).
func (k *socket) logIgnored(names []string) {
	for _, name := range names {
		if !k.s.ignored.has(name) && k.warn("aepws subscription member ignored", "member", name) {
			k.s.ignored.add(name)
		}
	}
}

// warn logs a line about the connection, and reports whether the rate limit
// allowed it.
func (k *socket) warn(message string, args ...any) bool {
	skipped, ok := k.s.lines.Allow(k.conn.Now())
	if ok {
		log := k.s.parts.Log.With("session", k.machine.name(), "remote", k.conn.ClientAddr().String())
		args = append(args, "lines_left_out", skipped)
		if g := k.grant; g != nil && k.s.tokens.Enabled() {
			args = append(args, "grant", g.Name, "fleet", g.Fleet)
		}
		log.Warn(message, args...)
	}
	return ok
}
