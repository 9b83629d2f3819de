package store_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

const firstCreditBytes, pacedEventBytes = 1 << 20, 100 << 10

// moment is enough for many commits.
const moment = 20 * time.Millisecond

func notices(count int) (events []string) {
	for seq := range count {
		events = append(events, aeptest.Notice(seq, pacedEventBytes))
	}
	return events
}

// pacedFlood paces the fleet blue, and has a socket send it 6 MB and a ping.
func pacedFlood(r *aeptest.Rig) (fanout.Publishers, *aeptest.Wire) {
	flood := r.JoinAs("blue")
	blue := r.Store.Publishers(r.Store.FirstWorker(), &auth.Grant{}, r.Hub.Find("blue"))
	blue.Pace(0)
	flood.Say(append(notices(60), `{"type":"ping"}`)...)
	r.Elapse(moment)
	return blue, flood
}

// Covers R425 and R1800.
func TestAPacedFleetPublishesHalfOfWhatItsSubscribersPass(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		wantLogged := func(want int64) {
			t.Helper()
			if got := r.Hub.Events.TotalBytes(); got < want || got > want+2*pacedEventBytes {
				t.Errorf("%d bytes are in the log, want %d and the rest of an event", got, want)
			}
		}
		blue, flood := pacedFlood(r)
		wantLogged(firstCreditBytes)
		blue.Pace(2 << 20)
		r.Elapse(moment)
		wantLogged(firstCreditBytes + 1<<20)
		blue.EndPace()
		r.Elapse(moment)
		aeptest.WantInOrder(t, flood.Answers(), "pong")
		if holds := r.Hub.Holds(); holds[len(holds)-1].For != hub.HeldForSubscribers {
			t.Errorf("the holds are %v", holds)
		}
	})
}

// Covers R425 and R1802.
func TestAPaceDelaysOnlyTheBusySendersOfItsFleet(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		blue, _ := pacedFlood(r)
		defer r.Settle()
		defer blue.EndPace()
		passes := func(what, fleet string, events ...string) {
			w := r.JoinAs(fleet)
			w.Say(append(events, `{"type":"ping"}`)...)
			r.Elapse(moment)
			if got := w.Answers(); !strings.Contains(got, "pong") {
				t.Errorf("%s got %q", what, got)
			}
		}
		question := aeptest.Typed(0, "attention.requested", "")
		passes("a light sender", "blue", burst("light", 50)...)
		passes("a busy sender's question", "blue", append(burst("busy", 64), aeptest.OfSession("asks", question))...)
		passes("another fleet", "red", burst("other", 200)...)
	})
}

// Covers R425.
func TestAPaceNeverStopsAFleet(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		blue, flood := pacedFlood(r)
		second := func() {
			r.Store.TickAdmission()
			r.Elapse(moment)
		}
		for range 3 {
			before := r.Hub.Events.Next()
			blue.Pace(0)
			second()
			if n := r.Hub.Events.Next() - before; n < 1 || n > 3 {
				t.Errorf("%d events passed in a second without credit", n)
			}
		}
		second() // without a report
		aeptest.WantInOrder(t, flood.Answers(), "pong")
	})
}

// Covers R425.
func TestWhichFleetWaitsForASubscriber(t *testing.T) {
	for _, c := range []struct {
		reader     string
		publishers []string
		want       string
	}{
		{"blue", []string{"red", "blue"}, "blue"},
		{"plain", []string{"plain"}, auth.DefaultFleet},
		{"plain", []string{"red"}, ""},
		{"plain", []string{"red", "plain"}, ""},
	} {
		aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
			for i, reader := range []*aeptest.Wire{r.JoinAs(c.reader, `{"type":"subscribe"}`), r.StartStream(c.reader, "", "")} {
				reader.Stall()
				for _, name := range c.publishers {
					session := fmt.Sprint(name, i)
					for _, ev := range notices(20) {
						r.JoinAs(name, aeptest.OfSession(session, ev))
						r.Elapse(moment)
					}
				}
				reader.Room(1000)
				r.Run()
				reader.Room(1000)
				for range 5 { // the loop is too busy for that socket
					r.Clock.Advance(12 * time.Millisecond)
					r.Loop.Turn(0)
				}
				wantPaced(r, c.want)
				reader.Reset()
				r.Elapse(time.Second)
				wantPaced(r, "")
			}
		})
	}
}

func wantPaced(r *aeptest.Rig, name string) {
	r.T.Helper()
	for _, f := range r.Hub.All() {
		if got := f.Paced.Load(); got != (f.Name == name) {
			r.T.Errorf("%s is paced: %v; want only %q", f.Name, got, name)
		}
	}
}

// Covers STORE-2.
func TestAFleetWithoutAWindowLeadsTheLoopsByAnEighthOfTheLog(t *testing.T) {
	r := aeptest.NewRig(t, 1<<30)
	r.Socket()
	fleet := r.Hub.Find(auth.DefaultFleet)
	entries, _ := r.Hub.Events.Capacity()
	var stored storedCount
	for _, text := range burst("s", entries/4) {
		r.Store.SubmitOne(store.Submission{Worker: r.Store.FirstWorker(), Fleet: fleet, From: &stored}, aeptest.Parsed(t, text))
	}
	if int(stored) != entries/8 {
		t.Errorf("%d events were stored before the loop ran, want %d", stored, entries/8)
	}
}

type storedCount int

func (n *storedCount) OnStored(*aep.Event, error) { *n++ }
