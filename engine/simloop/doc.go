// Package simloop drives the real fan-out core on simulated loops: sockets
// whose kernel takes as many bytes as the test says, a clock that moves only
// when it is told to, and loops that turn one step at a time. On top of that
// stands a driver that reads scenarios as text. It is for tests and benchmarks
// only; nothing that runs in a relay imports it.
//
// Only the reactor is simulated. Log, buffers, loops, sets and members are
// real, and a loop turns only after it was woken, so a lost wake-up in the
// engine shows here too. Later uses a FIFO queue instead of a goroutine.
//
// The protocol of the scenarios is a trivial one. An event has a session, a
// sequence, attributes and a severity; a frame is text in brackets, padded to
// the size that the event asks for:
//
//	[s1 0:5 e7 ....]     event e7, at 0:5 of session s1
//	[s1 0:5 e7 f2 ...]   the same in form 2
//	[gap a s1 0:9]       the replay of s1 for subscription a goes on at 0:9
//	[shed 3]             three events were left out
//	[subscribed a] [unsubscribed a] [reply text] [urgent text]
//	[closing hard-limit] the last frame of a connection that was disconnected
//
// The commands of the driver are listed at Driver.
//
// Thread rule: an Engine and all that belongs to it is used by one goroutine.
// Others may only call a loop's Wake, Post and Later.
// Nothing starts a goroutine, sleeps or reads the machine's clock.
package simloop
