package forward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/follow"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

const (
	dueInterval  = 250 * time.Millisecond
	checkTimeout = 10 * time.Second
	// samples is how many waiting questions dropClosedLocked checks for each new one. The list
	// stops growing once a quarter of those that it picks from are closed.
	samples = 4
)

// postponeLocked makes a question wait. An agent's clock can shorten that, but not lengthen it.
func (s *sender) postponeLocked(e *render.Event, text []byte) error {
	asked := s.now()
	if !e.Time.IsZero() && e.Time.Before(asked) {
		asked = e.Time
	}
	if err := s.waiting.add(e, text, asked.Add(s.OpenFor), s.origin.token, s.Webhook.urlDigest()); err != nil {
		return err
	}
	if err := s.dropClosedLocked(); err != nil {
		return err
	}
	for s.waiting.isOverfull() {
		s.Log(fmt.Sprintf("more than %d questions or %s wait (fixed limit), so the first does not wait for --open-for",
			maxWaiting.count, units.FormatSize(int64(maxWaiting.bytes))))
		if err := s.settleFirstLocked(); err != nil {
			return err
		}
	}
	return nil
}

// dropClosedLocked frees the places of closed questions, once half of all places are taken.
//
// The user's filter need not select the events that close a question, so it asks the relay. It
// asks about a few, because all would hold up other events for minutes. It picks them at random,
// because short runs that each began at the front would find only the same open ones. It spares
// the newest tenth, which another node of a cluster may not list yet.
func (s *sender) dropClosedLocked() error {
	for range samples {
		older := len(s.waiting.questions) * 9 / 10
		if !s.waiting.isHalfFull() || older == 0 {
			break
		}
		index := rand.N(older)
		q, err := s.waiting.questions[index].read()
		if err != nil {
			return err
		}
		e, _ := q.parse()
		if s.isForeign(&q, &e) {
			continue
		}
		closed, err := s.isClosed(&e)
		if err != nil {
			break // it is checked again when it is due
		}
		if !closed {
			continue
		}
		s.logClosed(&e)
		if err := s.waiting.remove(index); err != nil {
			return err
		}
	}
	return nil
}

func (s *sender) logClosed(e *render.Event) { s.Log("skipped " + nameOf(e) + ": it is no longer open") }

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

// settleDue unlocks after each question, so that other events pass however many are due.
func (s *sender) settleDue() error {
	for {
		if wasDue, err := s.settleFirstIfDue(); !wasDue || err != nil {
			return err
		}
	}
}

func (s *sender) settleFirstIfDue() (wasDue bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting.questions) == 0 || s.waiting.questions[0].Due.After(s.now()) {
		return false, nil
	}
	return true, s.settleFirstLocked()
}

// settleFirstLocked sends the first question, unless the relay says that it is closed.
func (s *sender) settleFirstLocked() error {
	first, err := s.waiting.questions[0].read()
	if err != nil {
		return err
	}
	text := first.Event
	e, isObject := first.parse()
	if isObject && s.Follow.ShowFleet && e.Fleet == "" {
		// An earlier run did not ask for fleets, and the webhook now trusts the attribute.
		text = aep.AppendWithFleet(nil, text, "")
	}
	isForeign := s.isForeign(&first, &e)
	var closed bool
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
		s.logClosed(&e)
	case isForeign && first.Webhook != "" && first.Webhook != s.Webhook.urlDigest():
		err = s.setAsideLocked(nameOf(&e), text, "it was read with another token, for another URL")
	default:
		err = s.sendLocked(&e, text)
	}
	if err != nil {
		return err
	}
	return s.waiting.remove(0)
}

// isForeign reports whether only another token can read a question. It may then be of another
// fleet, whose sessions can have the same names.
func (s *sender) isForeign(q *waitingQuestion, e *render.Event) bool {
	return q.Token != "" && q.Token != s.origin.token && !s.canRead(e)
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
// questions, and this one is not among them. A handover that has yet to be read closes nothing,
// because it will be skipped.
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
		return q.ID == e.ID || q.ID == "" // null, for one that is too large
	}
	return !slices.ContainsFunc(list.Sessions, func(row sessions.Session) bool {
		return row.OpenQuestions > len(row.Questions) || slices.ContainsFunc(row.Questions, isThis) ||
			(s.SkipHandovers && isHandedOver(row))
	}), nil
}

// isHandedOver reports whether a kept question is open after a handover, or amid the events of one.
func isHandedOver(row sessions.Session) bool {
	return slices.ContainsFunc(append([]json.RawMessage{row.LastEvent}, row.Questions...), func(text json.RawMessage) bool {
		e, _ := render.Parse(text)
		return e.Kept.Reason == aep.ReasonReplaced || (e.Kept.Key != "" && e.Type == "session.started")
	})
}
