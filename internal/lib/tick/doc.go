// Package tick lets a process's periodic work share its wake-ups.
//
// A timer that fires in an idle process wakes several threads, however little it then
// does. Tickers that start at different moments each pay that. Here all work falls due at
// multiples of its interval from one origin, so work every 50 ms, every 250 ms and every
// second wakes the process 20 times a second, not 25. Choose intervals that divide each
// other.
//
// The first tick comes after at most one interval, so nothing happens later than with a
// time.Ticker. It may come at once: do not use a tick as a timeout.
//
// The package has no state that changes, and its functions run on the caller's goroutine.
package tick
