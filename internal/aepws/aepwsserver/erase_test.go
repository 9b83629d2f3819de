package aepwsserver

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
)

// stalledRig has a log that is stuck in its first commit. Of the events that follow, two fit
// into its queue, and the others wait for room.
func stalledRig(t *testing.T) (*rig, specs) {
	r := newRig(t, rigConfig{token: "plain", settings: unhurried, gated: true, log: aepwsstore.Config{QueueCount: 3}})
	grants := specs{"former": spec("ann", "blue", "publish"), "other": spec("bob", "red", "publish")}
	r.load(grants)
	r.openAs("first", "other").tell(event("first"))
	r.await("a commit", func() bool { return r.log.Newest() == 1 })
	return r, grants
}

// wantStored lets the log work, and checks what it then has besides its first event.
func (r *rig) wantStored(want ...string) {
	r.t.Helper()
	r.letGo()
	r.await("all answers", func() bool {
		r.pass(step)
		return r.surface.Pending() == 0
	})
	var got []string
	if r.log.Newest() > 1 {
		page, err := r.log.Page(1, 100, 1<<20, nil)
		if err != nil {
			r.t.Fatal(err)
		}
		for _, e := range page {
			got = append(got, e.ID)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		r.t.Errorf("the log has %q, want %q", got, want)
	}
	if err := r.log.Failure(); err != nil {
		r.t.Errorf("the log counts as failed: %v", err)
	}
}

// Covers R4422.
func TestWaitingEventsDoNotOutliveTheirFleet(t *testing.T) {
	for name, end := range map[string]func(*rig, specs){
		"erased": func(r *rig, _ specs) { r.surface.HideFleet("blue", time.Now().Add(-time.Minute)) },
		// A node that is cut off learns of the erasure only after it has stored the events.
		"revoked": func(r *rig, grants specs) {
			delete(grants, "former")
			r.load(grants)
			r.workers[0].EndRevoked()
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, grants := stalledRig(t)
			gone, connected := r.openAs("a", "former"), r.openAs("b", "former")
			gone.tell(event("gone"))
			gone.Reset()
			r.openAs("c", "other").tell(event("other"))
			for i := range 5 {
				connected.tell(event(fmt.Sprint("former", i)))
			}
			r.pass(step)
			if r.surface.Counters().BusyBytes == 0 {
				t.Fatal("no event waits for room")
			}

			end(r, grants)
			r.run()
			grants["next"] = spec("cid", "blue", "publish")
			r.load(grants)
			r.openAs("d", "next").tell(event("next"))
			r.wantStored("next", "other")
		})
	}
}

// Covers R4422.
func TestWaitingEventsOutliveATokenThatWasReplacedOrHasExpired(t *testing.T) {
	r, grants := stalledRig(t)
	brief := spec("dan", "blue", "publish")
	brief.Expires = r.clock.Now().Add(time.Second)
	grants["brief"] = brief
	grants["renewed"] = grants["former"]
	r.load(grants)
	r.openAs("a", "brief").tell(event("expired"))
	w := r.openAs("b", "former")
	w.tell(event("renewed"))
	w.tell(openedWith("b", "renewed"))
	w.want("a renewal", "session.ready b")

	delete(grants, "former")
	r.load(grants)
	r.pass(2 * time.Second)
	r.workers[0].EndRevoked()
	r.wantStored("expired", "renewed")
}

// Covers R4422.
func TestAWaitingDeadLetterDoesNotOutliveItsFleet(t *testing.T) {
	r, _ := stalledRig(t)
	h, at := r.surface.hub, time.Now().Add(-time.Minute)
	for _, fleet := range []string{"blue", "red"} {
		h.storeLetter(&entry{fleet: fleet, storedAt: at.UnixMilli()}, aepwsstore.DeadLetter{Fleet: fleet, ID: "d", Text: []byte("{}")})
	}
	r.surface.HideFleet("blue", at)
	r.letGo()
	r.await("both answers", func() bool { return h.counts.letters.Load()+h.counts.lettersSkipped.Load() == 2 })
	if letters, err := r.log.DeadLetters(10); err != nil || len(letters) != 1 || letters[0].Fleet != "red" {
		t.Errorf("got the dead letters %+v, %v; want only red's", letters, err)
	}
}
