// Package relay is the composition root. It makes the log, the session buffers, the
// loops and the job pool, opens the surfaces that its configuration lists, routes
// requests to them, and stops everything in order.
//
// It owns the wiring and what concerns all surfaces: listeners, tokens and their
// reloading, readiness, /about and the check of the data directory. It passes erasures
// to all surfaces, and searches them for the data of a fleet whose erasure it has missed.
// It knows surfaces only through package surface, and package monitor gathers their
// numbers.
//
// Thread rule: a Relay's methods may be called by any goroutine.
//
// # How many loops
//
// An event's latency is the time to write it to all its subscribers. Most of that is
// spent in write(2), so only another core helps much. But a loop that shares the
// history's core costs more CPU time, so that spare loop is used only when there are
// many connections (planLoops in cores.go). Where two cores are full, it still lowers
// the highest rate a little, and questions wait longer. SLUICE_LOOPS=1 avoids that.
//
// More loops than cores spend their time waking threads, even though an event wakes
// only the loops that may have a match.
package relay
