// Package chanlock has a mutex for code that may wait while it holds the lock.
//
// The clock of a testing/synctest bubble moves only while all of its goroutines are
// durably blocked. A wait for a channel or a timer is durable, but a wait for a
// sync.Mutex is not. So if the holder of a sync.Mutex waits for a timer, directly or
// through another goroutine, a second goroutine that wants the lock stops the clock,
// and the test hangs. A wait for a [Mutex] is a wait for a channel, so the clock goes on.
//
// Use it for a lock whose holder may wait for a channel, a timer or another Mutex.
// Everywhere else, sync.Mutex is cheaper.
//
// Thread rule: any goroutine, but never an event loop. A Mutex that is first used in a
// bubble belongs to that bubble.
package chanlock
