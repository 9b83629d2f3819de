package syncstore

import "errors"

// submit queues r, or calls refuse if the queue is full or stopped.
func (s *Store) submit(r request, refuse func(error)) {
	if err := s.writes.Put(r, r.bytes()); err != nil {
		s.stats.failure(err)
		refuse(err)
	}
}

// openAndSubmit is submit for a database that may not be open yet. open is
// Store.create or Store.find. It blocks, so each request that needs it gets a
// goroutine; the callers bound the number of requests.
func (s *Store) openAndSubmit(open func(*Store) error, r request, refuse func(error)) {
	if s.db.Load() != nil {
		s.submit(r, refuse)
		return
	}
	go func() {
		if err := open(s); err != nil {
			refuse(err)
			return
		}
		s.submit(r, refuse)
	}()
}

// ignoreMissing drops the error that find returns when there is no database.
func ignoreMissing(err error) error {
	if errors.Is(err, ErrUnknownOwner) {
		return nil
	}
	return err
}

// reply carries an answer to a waiting caller.
type reply[T any] struct {
	value T
	err   error
}

// wait calls start with a callback and waits for its answer.
func wait[T any](start func(done func(T, error))) (T, error) {
	c := make(chan reply[T], 1)
	start(func(v T, err error) { c <- reply[T]{v, err} })
	r := <-c
	return r.value, r.err
}

// PushAsync is like Push, but calls done exactly once with the result: usually
// on the writer's goroutine, or before returning if the queue refuses it. done
// must not block.
func (s *Store) PushAsync(p Push, done func(PushResult, error)) {
	s.openAndSubmit((*Store).create, &pushRequest{Push: p, done: done}, func(err error) { done(PushResult{}, err) })
}

// Push stores a push's new events, all or none, and returns after the commit
// (S21 to S25). It registers an unknown owner (S13, S14).
func (s *Store) Push(p Push) (PushResult, error) {
	return wait(func(done func(PushResult, error)) { s.PushAsync(p, done) })
}

// PutBlobAsync stores a chunk, or reports false if the owner already has it
// (S45). The caller has verified that hash is its SHA-256. body is borrowed until
// done is called; see PushAsync.
func (s *Store) PutBlobAsync(auth Auth, hash string, body []byte, done func(bool, error)) {
	s.openAndSubmit((*Store).create, &blobRequest{auth: auth, hash: hash, body: body, done: done}, func(err error) { done(false, err) })
}

// CompactStreamsAsync deletes all events of the named streams (S40). The ids were
// checked; the slice is borrowed until the call has begun.
func (s *Store) CompactStreamsAsync(auth Auth, streams []string, done func(Reclaimed, error)) {
	s.openAndSubmit((*Store).find, newStreamsRequest(auth, streams, done), func(err error) { done(Reclaimed{}, err) })
}

// CloseOwnerAsync closes the owner; its rows are deleted afterwards, in slices. If
// it was already closed, the counts are zero (S42, S43).
func (s *Store) CloseOwnerAsync(auth Auth, done func(Closed, error)) {
	s.openAndSubmit((*Store).find, &closeRequest{auth: auth, done: done}, func(err error) { done(Closed{}, err) })
}

// CompactAllAsync is CompactAll with the answer through done.
func (s *Store) CompactAllAsync(done func(Reclaimed, error)) {
	s.openAndSubmit((*Store).find, &compactRequest{done: done}, func(err error) { done(Reclaimed{}, ignoreMissing(err)) })
}

// CompactAll compacts all owners (S37), or joins a run in progress, and waits
// for the result (S47).
func (s *Store) CompactAll() (Reclaimed, error) {
	return wait(s.CompactAllAsync)
}
