package state

import "time"

// MaxNumber is the highest sequence number (F15).
const MaxNumber = 1<<53 - 1

// Numbers is the durable state of the sequence numbers. The zero value means that
// no number was ever issued.
type Numbers struct {
	Reserved int64 // highest reserved number

	// The mark of a clean stop, valid if Clean is set: the contract's L and E, and
	// the time.
	Clean    bool
	Last     int64
	Outdated int64
	At       time.Time
}

// Reservation gives its caller the numbers n with Foreign < n <= UpTo.
type Reservation struct {
	Foreign int64 // the highest number that other relays may use, or 0
	UpTo    int64
}
