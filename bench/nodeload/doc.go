// Package nodeload measures a node with more consumers than a machine has
// descriptors for. One real loop, with the real fan-out, HTTP layer, AEP surface
// and monitor, serves WebSocket consumers on simulated sockets.
//
// The figures leave out all that the kernel and the reactor cost: system calls,
// socket buffers and package netloop's part of a connection. The clock follows
// the machine's while the loop works, so that turns end at their budget, and
// skips the time in between. Turns are timed by their thread's CPU clock, which
// other processes do not advance. It includes the collector's assists.
//
// Thread rule: the runner's goroutine is the loop. Heap and collector are the
// process's, so nothing else should run in it.
package nodeload
