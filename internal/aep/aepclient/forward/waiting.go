package forward

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/follow"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
)

const (
	// Beyond either limit, the question that is due first is settled early.
	maxWaiting      = 1024
	maxWaitingBytes = 4 << 20
	// maxWaitingFile leaves room for base64 and for each entry's other members.
	maxWaitingFile = 2 * maxWaitingBytes

	dueInterval  = 250 * time.Millisecond
	checkTimeout = 10 * time.Second
)

// waiting has the questions whose Options.OpenFor has not passed (R2280).
type waiting struct {
	path      string
	questions []waitingQuestion // the one that is due first comes first
}

type waitingQuestion struct {
	Due   time.Time `json:"due"`
	Key   string    `json:"key"`   // from keyOf
	Event []byte    `json:"event"` // not raw JSON, whose encoding would change its text
	// Fleet is set if the relay has named it. A later run may have another Options.Follow.ShowFleet.
	Fleet string `json:"fleet,omitempty"`
	// HiddenFleet is that of render.Event.
	HiddenFleet string `json:"hidden_fleet,omitempty"`
	// Token is the origin.token that read it, or "" for the one that ran last.
	Token string `json:"token,omitempty"`
	// Webhook is the Webhook.urlDigest that it was meant for, if that is known.
	Webhook string `json:"webhook,omitempty"`
}

func (q *waitingQuestion) parse() (e render.Event, isObject bool) {
	e, isObject = render.Parse(q.Event)
	e.Fleet, e.HiddenFleet = q.Fleet, q.HiddenFleet
	return e, isObject
}

// load reads the file, which may be missing.
func (w *waiting) load() error {
	err := client.ReadFile(w.path, maxWaitingFile, func(text []byte) error { return json.Unmarshal(text, &w.questions) })
	for i := range w.questions { // stored keys may lack the session
		e, _ := w.questions[i].parse()
		w.questions[i].Key = keyOf(&e, e.ID)
	}
	return err
}

func (w *waiting) save() error {
	text, _ := json.Marshal(w.questions) // times, strings and bytes
	if err := client.WriteFile(w.path, text); err != nil {
		return fmt.Errorf("the questions that wait cannot be saved: %w", err)
	}
	return nil
}

func (w *waiting) indexOf(keys []string) int {
	return slices.IndexFunc(w.questions, func(q waitingQuestion) bool { return slices.Contains(keys, q.Key) })
}

// add keeps a question once. Its repetition for the terminal does not begin to wait anew.
func (w *waiting) add(e *render.Event, text []byte, due time.Time, webhook string) {
	if w.indexOf(keysOf(e, e.ID)) >= 0 {
		return
	}
	if first := w.indexOf(keysOf(e, e.Cause)); first >= 0 && e.InTerminal() {
		due = w.questions[first].Due
	}
	w.insert(waitingQuestion{Due: due, Key: keyOf(e, e.ID), Event: bytes.Clone(text), Fleet: e.Fleet, HiddenFleet: e.HiddenFleet, Webhook: webhook})
}

func (w *waiting) insert(q waitingQuestion) {
	w.questions = append(w.questions, q)
	slices.SortStableFunc(w.questions, func(a, b waitingQuestion) int { return a.Due.Compare(b.Due) })
}

func (w *waiting) isOverfull() bool {
	size := 0
	for _, q := range w.questions {
		size += len(q.Event)
	}
	return len(w.questions) > maxWaiting || size > maxWaitingBytes
}

// postponeLocked makes a question wait. An agent's clock can shorten that, but not lengthen it.
func (s *sender) postponeLocked(e *render.Event, text []byte) error {
	asked := s.now()
	if !e.Time.IsZero() && e.Time.Before(asked) {
		asked = e.Time
	}
	s.waiting.add(e, text, asked.Add(s.OpenFor), s.Webhook.urlDigest())
	for s.waiting.isOverfull() {
		if err := s.settleFirstLocked(); err != nil {
			return err
		}
	}
	return s.waiting.save()
}

// keepSettling runs until the context ends or a question cannot be settled.
func (s *sender) keepSettling() error {
	for {
		if err := client.Pause(s.ctx, dueInterval); err != nil {
			return err
		}
		if err := s.settleDue(); err != nil {
			return err
		}
	}
}

func (s *sender) settleDue() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.waiting.questions) > 0 && !s.waiting.questions[0].Due.After(s.now()) {
		if err := s.settleFirstLocked(); err != nil {
			return err
		}
		if err := s.waiting.save(); err != nil {
			return err
		}
	}
	return nil
}

// settleFirstLocked sends the first question, unless the relay says that it is closed.
func (s *sender) settleFirstLocked() error {
	first := s.waiting.questions[0]
	text := first.Event
	e, isObject := first.parse()
	if isObject && s.Follow.ShowFleet && e.Fleet == "" {
		// An earlier run did not ask for fleets, and the webhook now trusts the attribute.
		text = aep.AppendWithFleet(nil, text, "")
	}
	// Another token's question may be of another fleet, whose sessions can have the same names.
	isForeign := first.Token != "" && first.Token != s.origin.token && !s.canRead(&e)
	var closed bool
	var err error
	if !isForeign {
		closed, err = s.isClosed(&e)
	}
	if s.ctx.Err() != nil {
		return s.ctx.Err()
	}
	if err != nil {
		s.Log(fmt.Sprintf("cannot tell whether %s is still open: %v", nameOf(&e), err))
	}
	switch {
	case closed:
		s.Log("skipped " + nameOf(&e) + ": it is no longer open")
	case isForeign && first.Webhook != "" && first.Webhook != s.Webhook.urlDigest():
		err = s.setAsideLocked(nameOf(&e), text, "it was read with another token, for another URL")
	default:
		err = s.sendLocked(&e, text)
	}
	if err != nil {
		return err
	}
	s.waiting.questions = slices.Delete(s.waiting.questions, 0, 1)
	return nil
}

// canRead reports whether the relay gives a question to this run's token.
func (s *sender) canRead(e *render.Event) bool {
	ctx, cancel := context.WithTimeout(s.ctx, checkTimeout)
	defer cancel()
	filter, err := follow.Selection{Sessions: []string{e.Session}, Types: []string{QuestionType}}.Filter()
	if err != nil {
		return false
	}
	err = follow.Follow(ctx, follow.Options{Relay: s.Follow.Relay, Filter: filter, Once: true}, search{e})
	return errors.Is(err, errFound)
}

var errFound = errors.New("found")

// search is a follow.Sink that ends with errFound at the wanted event.
type search struct{ wanted *render.Event }

func (s search) Event(text []byte) error {
	e, _ := render.Parse(text)
	if e.ID == s.wanted.ID && e.Source == s.wanted.Source && e.Time.Equal(s.wanted.Time) {
		return errFound
	}
	return nil
}

func (search) Notice(follow.Notice) {}
func (search) Flush() error         { return nil }

// isClosed reports whether the relay lists the question's session, with all its open
// questions, and this one is not among them.
func (s *sender) isClosed(e *render.Event) (bool, error) {
	ctx, cancel := context.WithTimeout(s.ctx, checkTimeout)
	defer cancel()
	query := sessions.Query{Only: e.Session, Fleet: e.KnownFleet(), Limit: sessions.MaxLimit}
	list, err := sessions.Fetch(ctx, s.Follow.Relay, query)
	if err == nil && len(list.Sessions) == 0 { // it has left the buffers
		query.Since = sessions.SinceEver
		list, err = sessions.Fetch(ctx, s.Follow.Relay, query)
	}
	if err != nil || list.Outdated != "" || len(list.Sessions) == 0 {
		return false, err
	}
	isThis := func(text json.RawMessage) bool {
		q, _ := render.Parse(text)
		return q.ID == e.ID
	}
	return !slices.ContainsFunc(list.Sessions, func(row sessions.Session) bool {
		return row.OpenQuestions > len(row.Questions) || slices.ContainsFunc(row.Questions, isThis)
	}), nil
}
