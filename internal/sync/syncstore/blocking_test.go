package syncstore

import "errors"

// PutBlob waits for the result of PutBlobAsync.
func (s *Store) PutBlob(auth Auth, hash string, body []byte) (bool, error) {
	return wait(func(done func(bool, error)) { s.PutBlobAsync(auth, hash, body, done) })
}

// CompactStreams waits for the result of CompactStreamsAsync.
func (s *Store) CompactStreams(auth Auth, streams []string) (Reclaimed, error) {
	return wait(func(done func(Reclaimed, error)) { s.CompactStreamsAsync(auth, streams, done) })
}

// CloseOwner waits for the result of CloseOwnerAsync.
func (s *Store) CloseOwner(auth Auth) (Closed, error) {
	return wait(func(done func(Closed, error)) { s.CloseOwnerAsync(auth, done) })
}

// AuthorizeClose is Authorize with S43's exception: a closed owner may be closed.
func (s *Store) AuthorizeClose(auth Auth) error {
	err := s.Authorize(auth)
	if errors.Is(err, ErrOwnerClosed) {
		return nil
	}
	return err
}
