package store_test

import (
	"fmt"
	"slices"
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
	if !r.Surface.Ready() {
		t.Error("that lead makes the relay unready")
	}
}

type storedCount int

func (n *storedCount) OnStored(*aep.Event, error) { *n++ }

// Covers R425.
func TestRequestsOfAPacedFleetWaitBriefly(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		blue, _ := pacedFlood(r)
		var batches []*aeptest.Wire
		for i := range 10 {
			batches = append(batches, r.StartPost("blue", burst(fmt.Sprint("p", i), 100)...))
		}
		batches[0].WantSilence()
		r.StartPost("blue", burst("hook", 1)...).WantSoon(" 202 ")
		for range 8 {
			blue.Pace(0)
			r.Store.TickAdmission()
			r.Elapse(moment)
		}
		for _, w := range batches {
			w.WantSoon(" 202 ")
		}
		last := r.StartPost("blue", burst("last", 100)...)
		r.Store.Shut()
		blue.Pace(0)
		last.WantSoon("HTTP/1.1 ")
	})
}

// Covers R425 and R1802.
func TestManyLightSendersOfAPacedFleetTakeTurns(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.JoinAs("blue")
		fleet, w := r.Hub.Find("blue"), r.Store.FirstWorker()
		blue := r.Store.Publishers(w, &auth.Grant{}, fleet)
		var sent, stored [100]storedCount
		for round := range 60 {
			blue.Pace(40 << 10)
			for i := range sent {
				if sent[i] == stored[i] {
					sent[i]++
					sub := store.Submission{Worker: w, Fleet: fleet, From: &stored[i], Sender: i, Pipelined: true}
					r.Store.SubmitOne(sub, aeptest.Parsed(t, aeptest.Notice(round*len(sent)+i, 1000)))
				}
			}
			r.Elapse(moment)
		}
		if least, most := slices.Min(stored[:]), slices.Max(stored[:]); most-least > 3 || most > 40 {
			t.Errorf("the senders have stored between %d and %d events", least, most)
		}
		blue.EndPace()
		r.Settle()
	})
}

// Covers R425.
func TestBatchesDoNotEscapeAPaceAheadOfSmallRequests(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.JoinAs("blue")
		fleet, w := r.Hub.Find("blue"), r.Store.FirstWorker()
		blue := r.Store.Publishers(w, &auth.Grant{}, fleet)
		seq := 0
		post := func(count, size int) {
			for range count {
				seq++
				sub := store.Submission{Worker: w, Fleet: fleet, From: new(storedCount), Sender: "one grant"}
				r.Store.SubmitOne(sub, aeptest.Parsed(t, aeptest.Notice(seq, size)))
				r.Elapse(time.Millisecond)
			}
		}
		blue.Pace(0)
		post(40, pacedEventBytes)
		post(120, 10<<10) // more than may be borrowed
		before := r.Hub.Events.TotalBytes()
		blue.Pace(2 * pacedEventBytes)
		r.Elapse(moment)
		if got := r.Hub.Events.TotalBytes() - before; got == 0 || got > 3*pacedEventBytes {
			t.Errorf("%d bytes were published for a credit of %d", got, pacedEventBytes)
		}
		blue.EndPace()
		r.Settle()
	})
}

// Covers R425.
func TestNobodyWaitsForAnObserverOfAllFleets(t *testing.T) {
	r := aeptest.NewRig(t, 1<<30)
	r.Publish("a0")
	observer := &auth.Grant{AllFleets: true, May: auth.Observe}
	if r.Store.Publishers(r.Store.FirstWorker(), observer, r.Hub.Find(auth.DefaultFleet)) != nil {
		t.Error("the default fleet waits for it")
	}
}

// Covers R425.
func TestAPacedFleetEarnsOnlyFromItsOwnEvents(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	r.JoinAs("blue")
	r.JoinAs("red")
	blue := r.Store.Publishers(r.Store.FirstWorker(), &auth.Grant{}, r.Hub.Find("blue"))
	for name, want := range map[string]bool{"blue": true, "red": false} {
		e := r.Hub.Find(name).Key.Entry(aeptest.Parsed(t, aeptest.Routine(0)))
		if got := blue.Published(e); got != want {
			t.Errorf("an event of %s counts for blue: %v", name, got)
		}
	}
}

// Covers R425.
func TestLargeBatchesRepayAPaceAndLeaveCreditToSockets(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		socket := r.JoinAs("blue")
		blue := r.Store.Publishers(r.Store.FirstWorker(), &auth.Grant{}, r.Hub.Find("blue"))
		blue.Pace(0)
		r.StartPost("blue", notices(40)...).WantSoon(" 202 ")
		next := r.StartPost("blue", burst("next", 100)...)
		for range 2 {
			blue.Pace(0)
			r.Store.TickAdmission()
			r.Elapse(moment)
		}
		next.WantSilence()

		waits := func() (n int64) {
			for _, hold := range r.Hub.Holds() {
				if hold.For == hub.HeldForSubscribers {
					n += hold.Times
				}
			}
			return n
		}
		before := waits()
		socket.Say(append(burst("agent", 300), `{"type":"ping"}`)...)
		r.Elapse(50 * moment)
		if got := socket.Answers(); !strings.Contains(got, "pong") {
			t.Errorf("beside the batches, a socket got %q", got)
		}
		if n := waits() - before; n > 0 {
			t.Errorf("%d events of the socket waited for subscribers", n)
		}
		blue.Pace(2 * 40 * pacedEventBytes)
		next.WantSoon(" 202 ")
		blue.EndPace()
	})
}
