package syncserver

// LentBytes returns the size of unsent pages and chunks, and its bound. Any
// goroutine.
func (s *Surface) LentBytes() (used, limit int64) { return s.lent.UsedBytes(), lentBytes }
