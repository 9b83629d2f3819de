// Package loop owns the work of one reactor goroutine: mail from other
// goroutines, a timing wheel, drainers, and a pool for jobs that may block. It
// knows neither the reactor nor the protocols: a Transport is all that the
// engine sees of a socket, and Bind says how a turn gets onto the loop's
// goroutine.
//
// A turn processes mail, then timers, then drainers, for about PassBudget. What
// is left continues in another turn, and the reactor reads its sockets in
// between, for about as long.
//
// Doorbell: Ring sets a pending flag and schedules a turn if the flag was
// clear. A producer publishes its work (appends to the log, posts mail) before
// it rings, and a turn clears the flag before it looks for work. So either the
// current turn sees the work, or the ring schedules another. If a turn cannot
// be scheduled, the flag is cleared and the failure is fatal, unless the loop
// is stopping.
//
// Thread rule: Ring, Post, PostOrLater, Later, Now, Recover, CountPanic and the
// methods of Jobs may be called by any goroutine. Everything else, including
// Handler and Transport methods, is loop only.
//
// A panic in mail, a timer or a job is recovered and counted, and affects
// nothing else. Drainers recover their own.
//
// Invariants:
//
//   - LOOP-1 (CORE-4): no loop blocks, and no turn exceeds its budget by more
//     than one step of work.
//   - LOOP-2 (CORE-5): pending work is bounded by MaxMail and by the job pool's
//     queue. Beyond that Post and Submit fail; completions and Later wait.
//   - LOOP-3: a timer never fires early, and is late by at most one TimerTick
//     plus one turn; by one WheelTick if it was set more than 10 s ahead. Timers
//     that are due together fire over as many turns as they need. A due timer
//     that is cancelled or moved before its turn does not fire.
package loop
