package transport

import (
	"container/list"
	"encoding/json"
	"iter"
)

// MaxClaimBytes bounds the names in a hello, and leaves room for the rest of 64 KiB (R332).
const MaxClaimBytes = 48 << 10

// FitHello returns as many of the first names as a hello can claim, and never nil. A claim
// ends with its connection (R146), and an agent that waits for an answer publishes
// nothing that would renew it.
func FitHello(names iter.Seq[string]) []string {
	fitting, size := []string{}, 0
	for name := range names {
		size += BytesInHello(name)
		if size > MaxClaimBytes {
			break
		}
		fitting = append(fitting, name)
	}
	return fitting
}

// BytesInHello returns the room that a session's name takes in a hello.
func BytesInHello(name string) int {
	quoted, _ := json.Marshal(name) // a string cannot fail
	return len(quoted) + len(",")
}

// Sessions keeps a value for each session, in the order of their last use. That decides
// which claims are renewed, and which are given up. The zero value is empty.
type Sessions[T any] struct {
	byName map[string]*list.Element
	order  list.List // of *session[T], the most recently used first
}

type session[T any] struct {
	name  string
	value T
}

// Len returns the number of sessions.
func (s *Sessions[T]) Len() int { return s.order.Len() }

// Has reports whether the session is there.
func (s *Sessions[T]) Has(name string) bool { return s.byName[name] != nil }

// Get returns a session's value, or the zero value.
func (s *Sessions[T]) Get(name string) (value T) {
	if e := s.byName[name]; e != nil {
		value = e.Value.(*session[T]).value
	}
	return value
}

// Touch sets a session's value, and makes it the most recently used.
func (s *Sessions[T]) Touch(name string, value T) {
	if e := s.byName[name]; e != nil {
		e.Value.(*session[T]).value = value
		s.order.MoveToFront(e)
		return
	}
	if s.byName == nil {
		s.byName = map[string]*list.Element{}
	}
	s.byName[name] = s.order.PushFront(&session[T]{name, value})
}

// Remove removes a session if it is there.
func (s *Sessions[T]) Remove(name string) {
	if e := s.byName[name]; e != nil {
		s.order.Remove(e)
		delete(s.byName, name)
	}
}

// Oldest returns the least recently used session. There must be one.
func (s *Sessions[T]) Oldest() (name string, value T) {
	oldest := s.order.Back().Value.(*session[T])
	return oldest.name, oldest.value
}

// Latest yields the names, the most recently used first.
func (s *Sessions[T]) Latest() iter.Seq[string] {
	return func(yield func(string) bool) {
		for e := s.order.Front(); e != nil; e = e.Next() {
			if !yield(e.Value.(*session[T]).name) {
				return
			}
		}
	}
}
