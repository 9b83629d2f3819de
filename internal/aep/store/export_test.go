package store

// These are for the tests in package store_test.
const (
	BusyStreak   = busyStreak
	ReplayMemory = replayMemory
)
