// Package floor is the baseline for all servers: the kernel's own cost of
// writing the same bytes to many sockets.
//
// A few locked OS threads share the consumers. Each writes an event's prebuilt
// frame straight to its consumers' non-blocking descriptors, with no runtime,
// poller or queue in between. There are two variants: one write(2) per event,
// or one for all waiting events.
//
// It owns its descriptors (duplicates of those that net/http accepted) and its
// epoll sets. It reads nothing from consumers and keeps no history.
//
// Thread rule: a [Floor]'s methods may be called by any goroutine. What a
// thread owns (consumers, epoll set) is touched by it alone; events and
// new consumers come to it by a bounded channel and a list.
//
// Invariants:
//
//   - FLOOR-1: a consumer that was answered 101 gets every event published
//     later.
//   - FLOOR-2: frames are never torn or reordered: once a write fell short, the
//     rest and all that follows wait in the consumer's backlog until epoll says
//     that it is writable.
//   - FLOOR-3: backlogs refer to shared, immutable bytes. A consumer whose
//     backlog exceeds maxBacklogBytes is disconnected, with a line on stderr.
//   - FLOOR-4: a loop with room in all sockets makes no system call but its
//     writes.
//
// Specification: write(2), epoll(7).
package floor
