// Package memory fits a process into a limit on its memory, such as a container's.
//
//   - [ContainerLimit] reads the limit.
//   - A [Plan] says how large the budgets can be within it.
//   - A [Meter] measures what counts against it.
//   - A [Guard] acts when that comes near the limit.
//   - A [Pacer] allows less garbage while collections are cheap, with or without a limit.
//
// Budgets alone cannot keep a relay within a small limit. A connection takes 6 KiB
// while it is idle and megabytes once its reader stalls, so a cap for the worst case
// would refuse nearly all of the connections that fit. The plan therefore bounds only
// what fills in normal use, and the guard covers the rest by measuring it.
//
// It knows no surface and no socket: the guard's owner says how to free memory.
//
// Thread rule: a Plan is a value. Any goroutine may use a Meter, or read a Guard.
//
// Specification: docs/protocols/memory.md, and the kernel's
// Documentation/admin-guide/cgroup-v2.rst for memory.max, memory.high and memory.stat.
package memory
