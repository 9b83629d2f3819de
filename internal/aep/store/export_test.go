package store

// These are for the tests in package store_test.
const (
	BusyStreak   = busyStreak
	ReplayMemory = replayMemory
)

// Window returns the size of an admission window, for a fleet among others or alone.
func (s *Store) Window(shared bool) int { return s.admission.sizing.window(shared) }
