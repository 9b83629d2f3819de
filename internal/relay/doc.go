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
package relay
