// Package guestload measures a node with more real sockets than a process on this
// machine may open. It boots a Linux guest under QEMU's software emulation, with
// no network device and no disk. The relay and its clients run in the guest and
// meet on its loopback. That needs no root, no KVM and no change to the host's
// limits.
//
// Machine.Benchmark is the host's side and Measure the guest's. Measure prints each
// finished size to the serial console, and the host records and saves it.
//
// The guest's clock counts instructions and skips idle time. With the wall clock,
// a slow emulator trips the relay's deadlines: 4,000 consumers miss those of a
// shutdown. So the emulator may be paused, and CPU time is reported as
// instructions, the kernel's included. Cache misses cost nothing. The clock is
// shared by all of a guest's CPUs, so the guest has one, and the loops take turns.
//
// Thread rule: Measure blocks its goroutine. It and Prepare change settings of the
// whole process, so nothing else should run in it.
package guestload
