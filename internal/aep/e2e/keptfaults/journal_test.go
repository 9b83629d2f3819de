package keptfaults

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// journal follows the whole history with a cursor, through any node. So it has
// every event, also after a trim.
type journal struct {
	// Immutable after construction.
	*world
	stop func()

	// Owned by follow.
	cursor string

	// Guarded by mu.
	mu       sync.Mutex
	texts    map[string]string  // of the kept questions' events, by ID
	sessions map[string][]event // without repeats, commands and rejections
	named    map[string]string  // each key's session
	other    string             // the ID of the latest other event
}

func (w *world) startJournal() *journal {
	j := &journal{world: w, cursor: "start", texts: map[string]string{}, sessions: map[string][]event{}, named: map[string]string{}}
	ctx, cancel := context.WithCancel(w.tb.Context())
	var following sync.WaitGroup
	j.stop = func() {
		cancel()
		following.Wait()
	}
	w.tb.Cleanup(j.stop)
	following.Go(func() {
		for sleep(ctx, retryPause) {
			j.follow(ctx)
		}
	})
	return j
}

// follow reads one stream until it breaks.
func (j *journal) follow(ctx context.Context) {
	stream, err := j.anyNode().open(ctx, tokenOf("ada"), "GET", "/stream?delay=0&cursor="+url.QueryEscape(j.cursor), nil)
	if err != nil {
		return
	}
	defer stream.Close()
	lines := bufio.NewReader(stream)
	for block := map[string]string{}; ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			return
		}
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ": "); ok {
			block[name] = value
		} else if line == "\n" {
			j.add(block)
			clear(block)
		}
	}
}

func (j *journal) add(block map[string]string) {
	if id, ok := block["id"]; ok {
		j.cursor = id
	}
	text := block["data"]
	if text == "" {
		return
	}
	var e event
	if err := json.Unmarshal([]byte(text), &e); err != nil || block["event"] == "gap" {
		j.tb.Errorf("the journal gets %v: %v", block, err)
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	first, isRepeat := j.texts[e.ID]
	switch {
	case !strings.HasPrefix(e.Session, "sluice-question-"):
		j.other = e.ID
	case e.Type == "control.rejected", relaytest.IsCommand(e.Type):
	case isRepeat && first != text:
		j.tb.Errorf("KEPTFAULTS-4: a repeat differs:\n%s\n%s", first, text)
	case !isRepeat:
		if session := j.named[e.Key]; e.Asker != askingSession || session != "" && session != e.Session {
			j.tb.Errorf("KEPTFAULTS-4: an event lacks its asker, or its key has a second session: %s", text)
		}
		j.texts[e.ID] = text
		j.named[e.Key] = e.Session
		j.sessions[e.Session] = append(j.sessions[e.Session], e)
	}
}

func (j *journal) events(key string) []event {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.sessions[j.named[key]])
}

func (j *journal) find(key string, matches func(event) bool) (event, bool) {
	events := j.events(key)
	if i := slices.IndexFunc(events, matches); i >= 0 {
		return events[i], true
	}
	return event{}, false
}

// await returns a key's event of a type. If none comes, the test fails but goes on.
func (j *journal) await(key, typ string) (e event, ok bool) {
	j.tb.Helper()
	poll.Check(j.tb, "KEPTFAULTS-4: "+typ+" of "+key, func() bool {
		e, ok = j.find(key, func(e event) bool { return e.Type == typ })
		return ok
	})
	return e, ok
}

// requests returns the attention.requested of each round so far.
func (j *journal) requests(key string) []event {
	return slices.DeleteFunc(j.events(key), func(e event) bool { return e.Type != "attention.requested" })
}

// card returns the request of a round, counted from 1, or else ends the test.
func (j *journal) card(key string, round int) event {
	j.tb.Helper()
	poll.Until(j.tb, fmt.Sprint("round ", round, " of ", key), func() bool { return len(j.requests(key)) >= round })
	return j.requests(key)[round-1]
}

func (j *journal) hasAccepted(key string, o order) bool {
	_, ok := j.find(key, func(e event) bool { return e.Type == "control.accepted" && e.Cause == o.id })
	return ok
}

// hasReached reports whether the latest event outside the kept questions has that ID.
func (j *journal) hasReached(id string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.other == id
}

// story returns a key's events in one line, with what they say of the outcome.
func (j *journal) story(key string) string {
	var words []string
	for _, e := range j.events(key) {
		var data struct {
			Answer     struct{ Option string }
			Resolution string
		}
		_ = json.Unmarshal(e.Data, &data) // some have no data
		_, word, _ := strings.Cut(e.Type, ".")
		switch word {
		case "answered":
			word = data.Answer.Option + " by " + e.By
		case "resolved":
			word = strings.TrimSpace(data.Resolution + " " + e.Reason)
		}
		words = append(words, word)
	}
	return strings.Join(words, ", ")
}

// wantStory waits for the end of a key's session, and checks the events between the
// question and that end.
func (j *journal) wantStory(key, middle string) {
	j.tb.Helper()
	j.await(key, "session.ended")
	if got, want := j.story(key), "started, requested, "+middle+", ended"; got != want {
		j.tb.Errorf("KEPTFAULTS-4: the events of %s are\n%s; want\n%s", key, got, want)
	}
}

// decide sends a command to a node until it is accepted, or else ends the test.
func (j *journal) decide(n *node, grant, key, choice string) {
	j.tb.Helper()
	j.decideOn(n, grant, j.card(key, 1), choice)
}

// decideOn is decide for the request of any round. It returns the command.
func (j *journal) decideOn(n *node, grant string, question event, choice string) order {
	j.tb.Helper()
	key, o := question.Key, newOrder(question, choice)
	verdict := ""
	if !poll.Within(poll.Patience, func() bool {
		verdict = n.sendOnce(grant, o)
		return verdict == accepted || j.hasAccepted(key, o)
	}) {
		j.tb.Fatalf("%s for %s is not accepted: %s", choice, key, verdict)
	}
	return o
}
