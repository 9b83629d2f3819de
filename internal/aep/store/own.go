package store

import (
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// This file serves the sessions whose emitter is the relay. Its methods need a history, and block.
// They pass no admission window, so the caller bounds the number of calls.

// AppendOwn stores events of one session as a batch, and waits until they are in memory. They
// count as stamped in every fleet.
func (s *Store) AppendOwn(f *hub.Fleet, session string, texts [][]byte) error {
	records := make([]history.Record, len(texts))
	for i, text := range texts {
		records[i] = history.Record{Kind: history.KindEvent, Stamp: history.StampedHolder, Fleet: f.Name, Session: session, Text: text}
	}
	if err := s.submitOwn(f, records); err != nil {
		return err
	}
	s.ingested.Add(int64(len(texts)))
	return nil
}

// DeleteOwn deletes a session, and waits until it has left memory.
func (s *Store) DeleteOwn(f *hub.Fleet, session string) error {
	return s.submitOwn(f, []history.Record{{Kind: history.KindDelete, Fleet: f.Name, Session: session}})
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
