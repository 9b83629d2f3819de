package netloop

import (
	"fmt"
	"math"
)

// Limits are the descriptor numbers that the connection cap comes from
// (NETLOOP-1). All are counts.
type Limits struct {
	// Descriptors is the process's limit on open descriptors.
	Descriptors int
	// Reserve is kept for uses other than client connections.
	Reserve int
	// Conns is the connection cap.
	Conns int

	slots     int  // limit on pending registrations, and on lingering sockets
	hasAlarms bool // Reserve has one more descriptor for each loop
}

const (
	// Bounds of Limits.slots (how many sockets may await registration with a loop, and
	// how many may linger after their close), and of the descriptors reserved for files,
	// databases and DNS. The minimums keep a process with a tiny descriptor limit
	// working, and the maximums leave nearly all of a large limit to connections.
	minSlots, maxSlots = 2, 64
	minOther, maxOther = 8, 256

	// loopDescriptors are what one event loop holds: its epoll set, its eventfd and both
	// ends of the wake-up socket. The portable implementation, which uses package net
	// instead of gnet, needs none of these, but reserves them too, so that its connection
	// cap is the same.
	loopDescriptors = 4
	// ownDescriptors are the watcher's epoll set and eventfd and the spare.
	ownDescriptors = 3
)

// deriveLimits computes the connection cap from the descriptor limit and the number of
// descriptors already open. The number reserved for other uses grows with the limit, but
// only up to fixed bounds, so all further descriptors go to connections. cfg.Reserve, if
// set, replaces that number, and cfg.MaxConns can lower the cap. It fails if the limit
// leaves no connection, or fewer than cfg.MaxConns.
func deriveLimits(limit uint64, open int, cfg *Config) (Limits, error) {
	n := int(min(limit, math.MaxInt32))
	l := Limits{Descriptors: n, Reserve: cfg.Reserve, slots: min(max(n/32, minSlots), maxSlots)}
	if l.Reserve == 0 {
		// Reserve 2*l.slots descriptors. Up to l.slots sockets are being registered with
		// a loop, and have a second descriptor meanwhile. As many again may linger after
		// their close, when they no longer count as connections. other covers files,
		// databases and DNS lookups.
		other := min(max(n/8, minOther), maxOther)
		addrs, _ := cfg.addrs()
		l.Reserve = open + cfg.Loops*loopDescriptors + 2*len(addrs) + ownDescriptors +
			2*l.slots + other
		// Each loop's timerfd (see alarm) needs a descriptor too. It only saves CPU
		// time, so the loops do without it if MaxConns needs those descriptors.
		l.hasAlarms = n-l.Reserve-cfg.Loops >= max(cfg.MaxConns, 1)
		if l.hasAlarms {
			l.Reserve += cfg.Loops
		}
	}
	l.Conns = n - l.Reserve
	switch {
	case l.Conns < 1:
		return l, fmt.Errorf("%w: limit %d, reserve %d", ErrFewDescriptors, n, l.Reserve)
	case cfg.MaxConns > l.Conns:
		return l, fmt.Errorf("%w: MaxConns %d, limit %d, reserve %d",
			ErrMaxConns, cfg.MaxConns, n, l.Reserve)
	case cfg.MaxConns > 0:
		l.Conns = cfg.MaxConns
	}
	return l, nil
}
