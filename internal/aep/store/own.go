package store

import (
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// This file serves the sessions whose emitter is the relay. Its methods need a history, and block.
// They pass no admission window, so the caller bounds the number of calls.

// OwnEvent is an event that the relay has written itself.
type OwnEvent struct {
	Session string
	Text    []byte
}

// AppendOwn stores events as a batch, and waits until they are in memory. They
// count as stamped in every fleet.
func (s *Store) AppendOwn(f *hub.Fleet, events []OwnEvent) error {
	records := make([]history.Record, len(events))
	for i, e := range events {
		records[i] = history.Record{Kind: history.KindEvent, Stamp: history.StampedHolder, Fleet: f.Name, Session: e.Session, Text: e.Text}
	}
	if err := s.submitOwn(f, records); err != nil {
		return err
	}
	s.ingested.Add(int64(len(events)))
	return nil
}

// DeleteOwn deletes sessions, and waits until they have left memory.
func (s *Store) DeleteOwn(f *hub.Fleet, sessions []string) error {
	markers := make([]history.Record, len(sessions))
	for i, session := range sessions {
		markers[i] = history.Record{Kind: history.KindDelete, Fleet: f.Name, Session: session}
	}
	return s.submitOwn(f, markers)
}

func (s *Store) submitOwn(f *hub.Fleet, records []history.Record) error {
	switch {
	case len(records) == 0:
		return nil
	case f.Erased():
		return ErrErased
	case !f.NoteUse():
		return errRetired
	}
	from := history.Origin{Awaited: records[0].Kind == history.KindEvent, Fleet: f}
	done := make(chan error, 1)
	if err := s.backend.(journalStore).j.SubmitFrom(from, records, func(err error) { done <- err }); err != nil {
		return err
	}
	return <-done
}
