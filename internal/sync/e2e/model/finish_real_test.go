package model

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
	"github.com/sluice-relay/sluice/internal/sync/e2e/testdevice"
)

// maxRealRounds bounds the rounds after which all devices hold the same: told
// of a loss and re-seeded; pulled what others re-seeded; what a restored relay
// had acknowledged and lost pushed again and pulled; one to spare
// (SYNCMODEL-7).
const maxRealRounds = 6

// finish ends all faults and wants convergence without excuses. It returns how
// many rounds that took.
func (r *realRun) finish() (rounds int) {
	for _, relay := range r.relays {
		if !relay.running {
			relay.start()
		} else if relay.refuse {
			r.net.transport.CloseIdleConnections()
			relay.restart()
		}
		relay.running, relay.refuse = true, false
	}
	r.endNoise()
	r.correctClocks(3 * time.Hour) // past all stamps but those that are a year ahead
	rounds = r.converge()
	if r.clocks {
		if r.keptEdits(); r.t.Failed() {
			return rounds
		}
		r.staysRepaired()
	}
	for _, relay := range r.relays {
		r.holdsWinners(relay)
	}
	r.reseedsBounded()
	return rounds
}

// correctClocks lets time pass and sets all clocks right.
func (r *realRun) correctClocks(pass time.Duration) {
	r.now = r.now.Add(pass)
	for _, d := range r.fleet {
		d.Skew, r.uplinks[d.Name].unchecked = 0, false
		d.Set(r.now)
	}
	r.tell("all clocks show %d", r.now.UnixMilli())
}

// converge syncs until nothing is left to do, and returns the number of rounds.
func (r *realRun) converge() int {
	for rounds := 1; ; rounds++ {
		for _, d := range r.fleet {
			r.sync(d)
			r.acceptGarbled(d)
			r.repairIfAdvised(d)
		}
		if r.clocks { // all must agree with one device, whose rows keptEdits checks
			r.ledger = testdevice.LedgerOf(r.fleet[0])
		}
		left := r.left()
		if left == "" {
			return rounds
		}
		if r.t.Failed() || rounds == maxRealRounds {
			r.t.Fatalf("SYNCMODEL-7: after %d rounds:\n%s", rounds, left)
		}
	}
}

// left tells what is still to be done: rows that are not the winners, and what the
// devices themselves know to be unsent.
func (r *realRun) left() (left string) {
	for _, d := range r.fleet {
		if lines := r.ledger.Differences(d); lines != "" {
			left += lines + "\n"
		}
		st := d.State()
		if st.Pending > 0 || st.Deferred > 0 {
			left += fmt.Sprintf("%s: %d pending, %d deferred\n", d.Name, st.Pending, st.Deferred)
		}
		if st.Missing > 0 {
			list, err := d.Damaged()
			left += fmt.Sprintf("%s misses events: %+v, %v\n", d.Name, list, err)
		}
		for _, relay := range st.Relays {
			if relay.Unsent > 0 || relay.Unseen > 0 {
				left += fmt.Sprintf("%s at %s: %d queued, %d not seen back\n", d.Name, relay.URL, relay.Unsent, relay.Unseen)
			}
		}
	}
	return left
}

// holdsWinners wants a relay to have the winner of each row, and once it is
// compacted nothing else; all of it opens (SYNCMODEL-9).
func (r *realRun) holdsWinners(relay *realRelay) {
	relay.compactAll()
	a := &account{site: relay.site, owner: r.owner.OwnerID, token: r.owner.RelayAuth}
	want := r.ledger.Winners()
	got := map[devicestore.Key]string{}
	for cursor := ""; len(want) > 0; {
		events, next := a.pull("&after=" + cursor)
		for _, e := range events {
			p, h, _, err := r.owner.OpenPayload([]byte(e))
			if err != nil {
				r.t.Fatalf("SYNCMODEL-9: %s has %s: %v", relay.host, e, err)
			}
			key := devicestore.Key{Table: p.Table, ID: p.ID}
			w, written := r.ledger.At(key, h.EventID)
			if p.Deleted != w.Deleted || string(p.Row) != string(w.Data) || !written {
				r.t.Errorf("SYNCMODEL-8: %s has %s of %v, written was %s", relay.host, p.Row, h, testdevice.Text(w))
			}
			if was := got[key]; was != "" {
				r.t.Errorf("SYNCMODEL-9: %s has %s and %s of %v", relay.host, was, h.EventID, key)
			}
			got[key] = h.EventID
		}
		if next == cursor || len(events) == 0 {
			break
		}
		cursor = next
	}
	for key, w := range want {
		if got[key] != w.HLC {
			r.t.Errorf("SYNCMODEL-9: %s has %q, want %s", relay.host, got[key], testdevice.Text(w))
		}
	}
}

// reseedsBounded: a device re-seeds a relay at most once for each time it lost
// history (SYNCMODEL-10).
func (r *realRun) reseedsBounded() {
	for _, d := range r.fleet {
		st := d.State()
		if len(st.Relays) != len(r.relays) {
			r.t.Fatalf("%s: %d relays, want %d", d.Name, len(st.Relays), len(r.relays))
		}
		for _, relay := range st.Relays {
			i := slices.IndexFunc(r.relays, func(known *realRelay) bool { return known.url() == relay.URL })
			if i < 0 {
				r.t.Fatalf("%s: unknown relay %s", d.Name, relay.URL)
			}
			if losses := r.relays[i].losses; relay.Reseeds > losses {
				r.t.Errorf("SYNCMODEL-10: %s: %s was re-seeded %d times, and lost history %d times", d.Name, relay.URL, relay.Reseeds, losses)
			}
		}
	}
}
