package clients

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// resendAfter is the pause before the soak tries something again.
const resendAfter = 500 * time.Millisecond

func stopOf(session string) relaytest.Event {
	return relaytest.Event{Type: typeStop, Session: session, Data: `{"scope":"session"}`}
}

// deliver repeats each command until its reply is final, and returns those replies.
// A sender has to retry: a worker may be reconnecting, and the claims of its silent
// socket count for some seconds more (R392). A wrong claim of a live socket stays.
func (s *soak) deliver(commands []relaytest.Event, isFinal func(reply event) bool) (replies []event) {
	if s.person == nil {
		s.person = s.connect(machine.operator)
		s.person.say(`{"type":"subscribe","delay":"0s","filter":{"type":["control.accepted","control.rejected"]}}`)
		s.person.until(func(e event) bool { return e.Type == "subscribed" })
	}
	waiting := map[string]string{} // texts by id
	for _, c := range commands {
		c.ID = relaytest.NewID()
		c.NoSeq = true
		waiting[c.ID] = c.JSON()
	}
	var last event
	take := func(e event) (isPong bool) {
		if waiting[e.Cause] != "" {
			last = e
			if isFinal(e) {
				replies = append(replies, e)
				delete(waiting, e.Cause)
			}
		}
		return e.Type == "pong"
	}
	// After the pong, no copy is on its way that could reach a session's next worker.
	readReplies := func() bool {
		s.person.say(`{"type":"ping"}`)
		s.person.until(take)
		return len(waiting) == 0
	}
	pause := resendAfter / 2
	delivered := poll.Within(poll.Patience, func() bool {
		for _, text := range waiting {
			s.person.say(text)
		}
		pause = min(2*pause, 8*resendAfter) // so that copies do not swamp a slow worker
		return poll.Within(pause, readReplies)
	})
	if !delivered {
		s.t.Fatalf("%d commands remain, such as %s; the last reply is %s", len(waiting), slices.Sorted(maps.Values(waiting))[0], last.text)
	}
	return replies
}

// wantNoClaims checks that the newest sessions have no route, although their workers are connected.
// They began after the last fault, so no silent socket claims them.
func (s *soak) wantNoClaims() {
	const newest = 10
	var commands []relaytest.Event
	jobs := len(s.turns) - 1
	for n := jobs - newest; n < jobs; n++ {
		commands = append(commands, stopOf(fmt.Sprint("job-", n)))
	}
	s.deliver(commands, func(reply event) bool { return strings.Contains(reply.text, `"no-route"`) })
}

// wantHistory checks that the relay has exactly the events of each turn, in order, and
// that each turn has a higher epoch than the one before it.
func (s *soak) wantHistory() {
	history := s.history()
	for session, turns := range s.turns {
		var got, want []string
		for _, u := range turns {
			types := append([]string{"session.started"}, u.events...)
			if u.isLast {
				types = append(types, "session.ended")
			}
			for seq, typ := range types {
				want = append(want, fmt.Sprintln(u.worker.name, seq, typ))
			}
		}
		var epoch int64
		for _, e := range history[session] {
			got = append(got, fmt.Sprintln(e.Agent, e.Seq, e.Type))
			beginsTurn := e.Seq == 0
			if e.Epoch < epoch || beginsTurn != (e.Epoch > epoch) {
				s.t.Fatalf("%+v follows the epoch %d", e, epoch)
			}
			epoch = e.Epoch
		}
		if !slices.Equal(got, want) {
			s.t.Fatalf("%s has\n%s\nwant\n%s", session, got, want)
		}
	}
}

// envelope is the part of an event that wantHistory needs.
type envelope struct {
	ID, Type, Agent, Session string
	Epoch, Seq               int64
}

// history returns the workers' stored events by session, without repeats.
func (s *soak) history() map[string][]envelope {
	stream, err := relaytest.OpenStream(s.plain, "/stream?cursor=start&live=0", relaytest.StreamOptions{Token: machine.operator})
	must(s.t, err)
	defer stream.Close()
	history := map[string][]envelope{}
	for {
		block, err := stream.Next(poll.Patience)
		if errors.Is(err, io.EOF) {
			return history
		}
		must(s.t, err)
		if !block.IsEvent() {
			continue
		}
		e := decode[envelope](s.t, []byte(block.Data))
		if strings.HasPrefix(e.Agent, "worker-") && !slices.Contains(history[e.Session], e) {
			history[e.Session] = append(history[e.Session], e)
		}
	}
}
