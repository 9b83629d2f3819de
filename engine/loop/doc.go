// Package loop runs the work of one event loop: functions posted by other goroutines,
// timers, and the writing of events to sockets.
//
// # The problem
//
// One goroutine serves thousands of connections, so that their state needs no locks.
// Other goroutines must be able to hand it work cheaply, and without a wake-up ever
// being lost. And no kind of work may keep the goroutine from reading its sockets for
// long.
//
// # How it works
//
// The reactor is the code that waits for sockets: package netloop, or simloop in tests.
// It owns the goroutine, and calls [Loop.Turn] between its reads. This package knows
// neither the reactor nor any protocol. It sees a socket only as a [Transport], and
// [Loop.Bind] tells it how to ask the reactor for a turn.
//
//	any goroutine --Post--> mailbox --+
//	a finished job -------> mailbox --+
//	a new entry in the log -----------+--> Wake --> reactor --> Turn
//	a timer is due -------------------+                ^          |
//	                                                   +----------+
//	                                                   work is left
//
// A turn is one pass over the loop's work. It lasts about [PassBudget], and does this:
//
//	clear the request for a turn
//	run the functions in the mailbox (the "mail")
//	fire the timers that are due
//	call each Drainer, such as the one that writes events to subscribers
//	if work is left, or Wake was called meanwhile:
//		ask the reactor for another turn
//
// The reactor reads its sockets between two turns, for about as long as a turn takes.
//
// # No wake-up is lost
//
// [Loop.Wake] sets a flag, and asks the reactor for a turn only if the flag was clear,
// so a burst of calls costs one wake-up. A producer publishes its work (appends to the
// log, posts a function) before it calls Wake, and a turn clears the flag before it
// looks for work. So either the current turn sees the work, or Wake schedules another
// turn. If the reactor cannot schedule a turn, the flag is cleared and the failure is
// fatal, unless the loop is stopping.
//
// # Work that blocks
//
// Disk and database calls go to [Jobs], a bounded pool of goroutines. A job returns a
// completion, a function that then runs on the loop.
//
// # Panics
//
// A panic in a posted function, a timer or a job is recovered and counted, and affects
// nothing else. A drainer that serves many connections recovers panics itself, so that
// one connection does not interrupt the others.
//
// # Concurrency
//
// Any goroutine may call Wake, Post, PostOrLater, Later, Now, Recover, CountPanic and
// the methods of Jobs. Unless its comment says otherwise, everything else is "loop
// only": it may be called only on the loop's own goroutine. That includes the methods
// of Handler and Transport.
//
// # Invariants
//
//   - LOOP-1 (CORE-4): no loop blocks, and no turn exceeds its budget by more than one
//     step of work.
//   - LOOP-2 (CORE-5): waiting work is bounded by MaxMail and by the job pool's queue.
//     Beyond that, Post and Submit fail, while completions and Later wait off the loop.
//   - LOOP-3: a timer never fires early, and is late by at most one TimerTick plus one
//     turn; by one WheelTick if it was set more than 10 s ahead. Timers that are due
//     together fire over as many turns as they need. A due timer that is cancelled or
//     moved before its turn does not fire.
package loop
