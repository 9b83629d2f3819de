package fanout

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Mirror is a subscription to a state: a snapshot, and then the entries of the log
// that change it. A newer snapshot can replace any number of those entries, so
// they never cost the member an event or its connection (FANOUT-7).
//
// The member's other subscriptions stay live while it loads the snapshot. The
// mirror then reads the log by itself up to its end, and becomes one of them.
// If events pile up, it goes back to reading by itself, and passes them (ahead.go).
// Its entries are neither Sequenced nor Droppable. Owned by the loop.
type Mirror struct {
	Selector    Selector // applies to the snapshot and to the log
	Form        stream.Form
	DelayMillis uint16

	Begin    []byte      // the frame before the snapshot; shared
	Snapshot []*Snapshot // its parts
	End      []byte      // the frame after it; shared
	Next     stream.Pos  // the first position that the snapshot does not reflect

	// Lapsed is called if the mirror has ended because the member fell behind, once
	// the member can take a new snapshot. It must not call the member.
	Lapsed func()

	sub       Sub   // in Member.subs
	reader    Sub   // for what it reads by itself, while sub may select nothing
	at        int   // in Snapshot[0]
	bytes     int64 // of the snapshot so far
	lateBytes int64 // of the changes that it has read by itself since it last reached the log's end
}

type mirrorState uint8

const (
	mirrorNone    mirrorState = iota
	mirrorBegins              // Begin waits for earlier replies
	mirrorLoads               // it sends the snapshot, and reads the log by itself
	mirrorFollows             // it is in Member.subs
	mirrorAhead               // it is still there, but selects nothing; it reads the log by itself
	mirrorStale               // it is still there, but selects and reads nothing
)

// StartMirror starts mi in place of the member's earlier mirror.
func (m *Member) StartMirror(mi *Mirror) {
	if m.state == stateEnded {
		return
	}
	m.StopMirror(nil)
	mi.sub = Sub{Selector: mi.Selector, Form: mi.Form, DelayMillis: mi.DelayMillis, mirrors: true}
	mi.reader = mi.sub
	m.set.snapshots.setMirror(m, mi, mirrorBegins)
	m.proceed()
}

// StopMirror ends the member's mirror, if it has one, and drops what is queued for
// it. ack, which may be nil, follows its last frame.
func (m *Member) StopMirror(ack []byte) {
	follows := m.mirror >= mirrorFollows
	m.set.snapshots.forgetMirror(m)
	if m.state == stateEnded || (!follows && ack == nil) {
		return
	}
	h := m.set.log.Next()
	m.dropMirrored()
	m.beginChange(h)
	m.subs = slices.DeleteFunc(slices.Clone(m.subs), func(s *Sub) bool { return s.mirrors })
	if len(m.subs) == 0 {
		m.cursor = h
	}
	m.acknowledge(ack, h)
	m.proceed()
}

// renewMirror ends the mirror and has its owner start another.
func (m *Member) renewMirror() {
	mi := m.set.snapshots.mirrors[m]
	m.StopMirror(nil)
	mi.Lapsed()
}

// loading reports whether the mirror can send a part of its snapshot now.
func (m *Member) loading() bool { return m.hasToLoad() && !m.behind() }

// hasToLoad is loading, whatever else the member has to send.
func (m *Member) hasToLoad() bool {
	return (m.mirror == mirrorLoads || (m.mirror == mirrorBegins && m.replies.count() == 0)) &&
		!m.out.dead && !m.finishing()
}

// load advances the mirror until the socket is full, it follows the log, or the
// deadline passes. Unless d is far, it also stops after one page of a longer snapshot.
func (m *Member) load(d distance, deadline time.Time) {
	for mi := m.set.snapshots.mirrors[m]; m.loading(); {
		begins := m.mirror == mirrorBegins
		if m.stepMirror(mi) {
			m.follow(mi)
		}
		if begins {
			continue
		}
		if (d != distanceFar && len(mi.Snapshot) > 0) || !m.set.lp.Now().Before(deadline) {
			m.proceed()
			return
		}
	}
}

// stepMirror sends the next frame or page of a mirror that reads by itself. It reports
// whether the mirror has reached the end of the log.
func (m *Member) stepMirror(mi *Mirror) (arrived bool) {
	switch {
	case m.mirror == mirrorBegins:
		m.mirror = mirrorLoads
		m.out.Send(mi.Begin)
	case len(mi.Snapshot) > 0:
		m.sendPage(mi)
	case mi.End != nil:
		m.out.Send(mi.End)
		mi.Snapshot, mi.End = nil, nil
	default:
		return m.readChanges(mi)
	}
	return false
}

// readChanges sends a page of what has changed since mi.Next, and reports whether that was
// all. The mirror gives up if the log has overtaken it. One that has gone ahead has no queue
// for queueable to measure, so it also gives up once a snapshot would have been shorter.
func (m *Member) readChanges(mi *Mirror) (arrived bool) {
	h, b := m.set.matcher.activate(), m.fill()
	overtaken := false
	k := m.set.catchUp.seeker.begin(true, &mi.reader)
	for mi.Next < h && !k.spent() && len(b.bytes) < m.set.snapshots.pageBytes {
		e, err := m.set.log.At(mi.Next)
		if overtaken = err != nil; overtaken {
			break
		}
		selected := mi.Selector.Match(e.Event)
		if selected {
			m.appendEntry(b, e, &mi.reader, true)
		}
		mi.Next = k.after(mi.Next, h, selected)
	}
	mi.lateBytes += int64(len(b.bytes))
	m.write(b)
	if mi.Next == h {
		mi.lateBytes = 0
		return true
	}
	wentAhead := mi.sub.from == never
	needsSnapshot := overtaken || (wentAhead && mi.lateBytes > max(m.set.limits.SoftBytes, mi.bytes))
	if needsSnapshot && m.mirror == mirrorAhead {
		m.needSnapshot()
	} else if needsSnapshot {
		m.renewMirror()
	}
	return false
}

// follow makes a subscription of a mirror that has reached the end of the log.
func (m *Member) follow(mi *Mirror) {
	m.beginChange(mi.Next)
	mi.sub.from, mi.sub.until = mi.Next, never
	m.subs, m.mirror = append(slices.Clip(m.subs), &mi.sub), mirrorFollows
	m.proceed()
}

// lapse stops the mirror's delivery. The member keeps its group and its list of
// subscriptions, on which shedding and pacing rely, until it is up to date.
func (m *Member) needSnapshot() {
	m.set.snapshots.mirrors[m].sub.from, m.mirror = never, mirrorStale
	m.dropMirrored()
}

// queueable returns what a lagging member with a mirror may queue of b. The
// mirror goes ahead once events pile up. Otherwise it lapses before any limit would apply
// to events, or when a snapshot has become shorter than the queue.
func (m *Member) queueable(b *Batch) *Batch {
	if m.mirror == mirrorFollows && m.eventsPileUp(b) {
		m.goAhead(b.recs[0].entry.Pos())
	}
	if m.mirror == mirrorFollows {
		lim := &m.set.limits
		room := lim.SoftBytes
		if !m.set.slow.stalled(m) {
			room = max(room, m.set.snapshots.mirrors[m].bytes)
		}
		if m.QueuedBytes()+int64(b.size) <= min(room, lim.HardBytes) {
			return b
		}
		m.needSnapshot()
	}
	if !slices.ContainsFunc(b.recs, m.mirrored) {
		return b
	}
	var recs []Record
	for _, r := range b.recs {
		if !m.mirrored(r) {
			recs = append(recs, r)
		}
	}
	return &Batch{recs: recs, size: sizeOf(recs)}
}

// mirrored reports whether a record of the member's last group is the mirror's.
func (m *Member) mirrored(r Record) bool { return m.joined()[r.sub].mirrors }

// dropMirrored removes the mirror's records from the queue.
func (m *Member) dropMirrored() {
	if m.records() == 0 {
		return
	}
	var kept []Record
	m.lag.queue.each(func(r *Record) {
		if !m.mirrored(*r) {
			kept = append(kept, *r)
		}
	})
	if len(kept) == m.records() {
		return
	}
	m.lag.queue.clear()
	if len(kept) > 0 {
		m.lag.queue.push(kept, int64(sizeOf(kept)), nil)
	}
}
