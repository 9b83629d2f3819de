package store

// These are for the tests in package store_test.
const (
	BusyStreak   = busyStreak
	ReplayMemory = replayMemory
)

// Window returns the size of an admission window, for a fleet among others or alone.
func (s *Store) Window(shared bool) int { return s.admission.sizing.window(shared) }

// AgeLog does to the in-memory log what the upkeep does once all its entries are old.
func (s *Store) AgeLog() { s.trimLog(s.hub.Events.Next()) }

// FirstWorker returns the worker of the first loop.
func (s *Store) FirstWorker() *Worker { return s.workers[0] }

// Paces returns how many fleets have a pace.
func (s *Store) Paces() int {
	s.paces.mu.Lock()
	defer s.paces.mu.Unlock()
	return len(s.paces.byFleet)
}
